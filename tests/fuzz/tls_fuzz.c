/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_fuzz: fuzzes what an agent parses before a peer has proved that it has the key, and the key file. The input
 * serves as a peer's first TLS record, which must never complete a handshake; as a PSK identity; and as a key file,
 * which must yield one or two keys, or an error message that reveals none of its content.
 */
#define _GNU_SOURCE
#include <ctype.h>
#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/tls/tls_identity.h"
#include "net/stream.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/config/key_file.h"

#define HEADER 5u
#define SERVER_HELLO 2
#define ANSWER_MAX 4096u /* the most bytes that an unauthenticated peer may get */
#define SECRET 12        /* this many hex digits in a row count as a leak; pids and counts are shorter */

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void read_length(const uint8_t *bytes, size_t len)
{
	int known = 0;

	for (size_t n = 0; n <= MIN(len, HEADER + 1); n++) {
		int length = tls_hello_length(bytes, n);

		ASSERT(!known || length == known); /* further bytes do not change a known length */
		ASSERT(length <= (int)TLS_HELLO_MAX);
		ASSERT(length || n < HEADER);
		known = length;
	}
}

static void read_identity(const uint8_t *bytes, size_t len)
{
	unsigned char again[TLS_IDENTITY_SIZE];
	struct tls_identity identity;

	if (tls_identity_get(bytes, len, &identity))
		return;
	tls_identity_put(&identity, again);
	ASSERT(len == sizeof(again) && !memcmp(bytes, again, len));
}

/* Feeds the input to a TLS handshake: as the server's answer if `dials`, and otherwise as a client's hello. */
static void shake_hands(const uint8_t *bytes, size_t len, bool dials)
{
	static const struct tls_keys keys = { .n = 1, .key = { "a key for the fuzzer" } };
	static struct tls_context *tls_context;
	struct stream_buffer out = { 0 };
	unsigned char got[64];
	struct tls_connection *s;

	if (!tls_context)
		ASSERT(tls_context_open(&tls_context, &keys, 77, 2, (char[TLS_REASON_MAX]){ 0 }) == 0);
	s = dials ? tls_dial(tls_context, 3, TLS_SHA256) : tls_accept(tls_context);
	ASSERT(s);
	if (dials)
		ASSERT(tls_read(s, got, sizeof(got), &out) == 0);
	tls_take(s, bytes, len);
	ASSERT(tls_read(s, got, sizeof(got), &out) <= 0);
	ASSERT(!tls_is_up(s) && !tls_peer(s));
	ASSERT(out.len <= ANSWER_MAX);
	tls_destroy(s);
	stream_release(&out);
}

static bool shows_digits(const char *text)
{
	int digits = 0;

	for (; *text && digits < SECRET; text++)
		digits = isxdigit((unsigned char)*text) ? digits + 1 : 0;
	return digits == SECRET;
}

static void read_key_file(const uint8_t *bytes, size_t len)
{
	char why[CONFIG_WHY] = "", path[32];
	static const struct tls_keys none;
	static int file = -1;
	struct tls_keys ring;

	if (file < 0)
		file = memfd_create("key", MFD_CLOEXEC);
	ASSERT(file >= 0 && fchmod(file, 0400) == 0 && ftruncate(file, 0) == 0);
	ASSERT(pwrite(file, bytes, len, 0) == (ssize_t)len);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", file);
	if (key_file_read(path, &ring, why) == 0) {
		ASSERT(ring.n == 1 || ring.n == TLS_KEYS);
		return;
	}
	ASSERT(*why && !shows_digits(why));
	ASSERT(memcmp(&ring, &none, sizeof(ring)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
	read_length(bytes, len);
	read_identity(bytes, len);
	read_key_file(bytes, len);
	/* As in a real link, OpenSSL gets only input that starts with a valid record header. */
	if (tls_hello_length(bytes, len) > 0)
		shake_hands(bytes, len, len > HEADER && bytes[HEADER] == SERVER_HELLO);
	return 0;
}
