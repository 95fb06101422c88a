/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/signal_hook.h"

bool (*signal_hook)(void);
bool (*signal_resume_hook)(void);
