// SPDX-License-Identifier: Apache-2.0
//
// What parts.cpp can ask of a binary. Each binary that includes this file has its own copy of the functions.
#include <paxshm.hpp>

struct part {
	paxshm_session *(*session)();
	void (*lock)();
	void (*unlock)();
	void (*throw_on_deadlock)();
	void (*join)(const char *pool);
};

static const part this_part = {
	[] { return paxshm::session().native_handle(); },
	[] { paxshm::mutex("store").lock(); },
	[] { paxshm::mutex("store").unlock(); },
	[] { paxshm::throw_on_deadlock(); },
#if PAXSHM_VERSION_MAJOR > 0 || PAXSHM_VERSION_MINOR > 2
	[](const char *pool) { paxshm::join(pool); },
#endif
};

// Binaries of different releases share these variables.
static_assert(std::is_same_v<decltype(paxshm::detail::default_session), std::atomic<paxshm_session *>>);
static_assert(std::is_same_v<decltype(paxshm::detail::opener), std::atomic<pid_t>>);
static_assert(std::is_same_v<decltype(paxshm::detail::default_flags), std::atomic<std::uint32_t>>);
static_assert(std::is_same_v<decltype(paxshm::detail::lock_lost), bool>);
