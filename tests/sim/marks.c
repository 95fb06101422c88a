/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/marks.h"

#define MARK_TEXT(name, required, text) { text, required },
const struct mark_text mark_texts[N_MARKS] = { FAULT_MARKS(MARK_TEXT) STATE_MARKS(MARK_TEXT) };
