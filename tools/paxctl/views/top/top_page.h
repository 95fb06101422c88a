/* SPDX-License-Identifier: Apache-2.0 */
/*
 * top_page: a sample as text and as JSON.
 *
 * Used by: top.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_PAGE_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_PAGE_H

#include "tools/paxctl/views/top/top_sample.h"

#define HEADER_LINES 4u

void top_page_print(FILE *out, const struct sample *sample, int columns);
json_t *top_page_json(const struct sample *sample);

#endif
