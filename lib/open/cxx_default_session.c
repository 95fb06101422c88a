/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cxx_default_session: the memory of `process_state` in lib/cxx/paxshm_session.hpp, through which the binaries of a C++
 * program find one default session. The header's inline variables cannot do that, because a plugin or a library with
 * hidden visibility has its own copies.
 *
 *   session   the default session that is offered to all binaries. It is replaced only when it is no longer usable
 *   opener    the process in which a thread is opening a default session. A thread takes its binary's `opener` first
 *   settings  a hash of the flags and environment with which `session` was opened. It is stored before `session`
 *
 * Its size and layout must not change, because linked programs contain copy relocations of it.
 */
__attribute__((weak, visibility("default"), aligned(8))) char paxshm_cxx_state[16] = { 0 };
