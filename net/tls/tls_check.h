/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_check: finds out before an agent starts whether this system's OpenSSL can encrypt its links.
 *
 * Used by: key_file.
 */
#ifndef PAXSHM_NET_TLS_TLS_CHECK_H
#define PAXSHM_NET_TLS_TLS_CHECK_H

#include "net/tls/tls.h"

/* Makes a handshake in memory. Returns 0, or -errno and the cause with its remedy in `why`. */
int tls_check(char why[TLS_REASON_MAX]);

#endif
