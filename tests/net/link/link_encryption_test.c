/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of encryption: hosts with a key link through TLS, and a refusal because of a key says what to do. */
#define _GNU_SOURCE
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/tls/tls_identity.h"
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(link_encryption, test)

static unsigned count_unusual(const struct node *n)
{
	unsigned found = 0;

	for (unsigned i = 0; i < n->n_told; i++)
		found += n->told[i].kind == LINK_REFUSED && !n->told[i].usual;
	return found;
}

/* ---- hosts that are refused ---- */

EACH_ENGINE(both_sides_say_that_the_keys_differ)
{
	prepare_both();
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'l', false);
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "host 2 has the key");
	EXPECT_REASON(&node_b, LINK_REFUSED, "give both hosts the same key file");
	cr_expect_eq(last_told(&node_b, LINK_REFUSED)->host, 1);
	cr_expect_eq(count_told(&node_a, LINK_UP) + count_told(&node_b, LINK_UP), 0);
	end_nodes();
}

EACH_ENGINE(a_host_without_a_key_is_told_to_get_it)
{
	prepare_both();
	give_key(&node_a, 'k', false);
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "copy this host's key file there");
	EXPECT_REASON(&node_b, LINK_REFUSED, "copy the peer's key file to this host");
	end_nodes();
}

EACH_ENGINE(a_host_without_a_key_that_is_dialled_is_told_to_get_it)
{
	prepare_both();
	give_key(&node_b, 'k', false);
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_b, LINK_REFUSED, "closed the connection"); /* the first refusal looks like a killed peer */
	TURN_NODES_UNTIL(count_told(&node_b, LINK_REFUSED) > 1);
	EXPECT_REASON(&node_a, LINK_REFUSED, "copy the peer's key file to this host");
	EXPECT_REASON(&node_b, LINK_REFUSED, "copy this host's key file there");
	cr_expect_eq(count_told(&node_a, LINK_UP) + count_told(&node_b, LINK_UP), 0);
	end_nodes();
}

struct nonsense {
	const char *words;
	const char *bytes;
	size_t len;
};

static const struct nonsense nonsense[] = {
	{ "no valid paxshm hello", "GET / HTTP/1.1\r\n\r\n", 18 },
	{ "no valid paxshm hello", "\x16\x03\x01\xff\xff", 5 },
	{ "is not a paxshm agent", "\x16\x03\x01\x00\x04\x01\x00\x00\x00", 9 },
	{ "the peer does not use TLS, and this host requires it", "\x2b\x00\x00\x00", 4 },
};

EACH_ENGINE(nonsense_at_a_sealed_port_is_refused)
{
	prepare_node(&node_a, 1);
	give_key(&node_a, 'k', false);
	begin_node(&node_a, *engine);
	for (size_t i = 0; i < ARRAY_LEN(nonsense); i++) {
		int fd = connect_bare(&node_a);

		write_all(fd, nonsense[i].bytes, nonsense[i].len);
		TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) == i + 1);
		EXPECT_REASON(&node_a, LINK_REFUSED, nonsense[i].words);
		while (!is_closed(fd))
			turn_node(&node_a, 1);
		close(fd);
	}
	end_nodes();
}

EACH_ENGINE(a_handshake_that_stops_half_way_ends)
{
	unsigned char hello[TLS_HELLO_MAX];
	ssize_t len;
	int fd, dialled;

	prepare_both();
	give_key(&node_b, 'k', false);
	begin_node(&node_b, *engine);
	for (int i = 0; i < 4; i++)
		turn_node(&node_b, 2);
	dialled = accept(node_a.config.listen_fd, NULL, NULL);
	len = recv(dialled, hello, sizeof(hello), 0);
	cr_assert_gt(len, 100);

	give_key(&node_a, 'k', false);
	begin_node(&node_a, *engine);
	for (ssize_t part = len; part > 0; part -= len / 2) { /* send the whole hello, then parts of it */
		fd = connect_bare(&node_a);
		write_all(fd, hello, (size_t)part);
		for (int i = 0; i < 4; i++)
			turn_node(&node_a, 2);
		cr_expect_eq(count_told(&node_a, LINK_REFUSED), 0);
		node_a.skew_ns += (part == len ? LINK_CROWD_MS : LINK_HELLO_MS) * NS_PER_MS;
		turn_node(&node_a, 2);
		EXPECT_REASON(&node_a, LINK_REFUSED, "sent no hello");
		node_a.n_told = 0;
		close(fd);
	}
	close(dialled);
	end_nodes();
}

/* ---- other versions of OpenSSL ---- */

static int offer_key(SSL *tls, const EVP_MD *digest, const unsigned char **ret_identity, size_t *ret_len,
		     SSL_SESSION **ret)
{
	static const unsigned char aes_128_gcm_sha256[] = { 0x13, 0x01 };
	static unsigned char bytes[TLS_IDENTITY_SIZE];
	struct tls_identity identity = { .cluster_id = node_a.config.hello.cluster_id, .dials = 2, .dialled = 1 };
	uint8_t key[TLS_KEY_BYTES];

	(void)digest;
	cr_assert_eq(tls_key_number(node_a.config.keys.key[0], &identity.key), 0);
	cr_assert_eq(tls_identity_key(&identity, node_a.config.keys.key[0], key), 0);
	tls_identity_put(&identity, bytes);
	*ret_identity = bytes;
	*ret_len = sizeof(bytes);
	*ret = SSL_SESSION_new();
	return SSL_SESSION_set1_master_key(*ret, key, sizeof(key)) &&
	       SSL_SESSION_set_cipher(*ret, SSL_CIPHER_find(tls, aes_128_gcm_sha256)) &&
	       SSL_SESSION_set_protocol_version(*ret, TLS1_3_VERSION);
}

/* A post-quantum key share makes the first TLS record 1,518 bytes long. The test pads it with protocol names. */
Test(link_encryption, a_long_first_record_is_accepted)
{
	static const size_t paddings[] = { 1520, 14000 };
	static unsigned char names[14000];
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());

	prepare_node(&node_a, 1);
	give_key(&node_a, 'k', false);
	begin_node(&node_a, EPOLL);
	memset(names, 1, sizeof(names));
	SSL_CTX_set_psk_use_session_callback(context, offer_key);
	cr_assert(SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256"));
	for (size_t i = 0; i < ARRAY_LEN(paddings); i++) {
		struct wire_hello hello = good_hello();
		unsigned char frame[WIRE_HELLO_SIZE];
		int fd = connect_bare(&node_a);
		SSL *tls = SSL_new(context);

		cr_assert_eq(SSL_set_alpn_protos(tls, names, (unsigned)paddings[i]), 0);
		cr_assert(BIO_socket_nbio(fd, 1) && SSL_set_fd(tls, fd));
		TURN_NODES_UNTIL(SSL_connect(tls) == 1);
		cr_expect_gt(BIO_number_written(SSL_get_wbio(tls)), paddings[i]);
		cr_assert_gt(SSL_write(tls, frame, wire_put_hello(frame, sizeof(frame), &hello)), 0);
		TURN_NODES_UNTIL(count_told(&node_a, LINK_UP) == i + 1);
		cr_expect(last_told(&node_a, LINK_UP)->encrypted);
		SSL_free(tls);
		close(fd);
	}
	SSL_CTX_free(context);
	end_nodes();
}

/* ---- with hosts that have no key ---- */

/* Closes the next connection that reaches node_a's port, as a dying agent would. */
static void drop_next_connection(void)
{
	struct pollfd port = { .fd = node_a.config.listen_fd, .events = POLLIN };

	for (unsigned turns = 0; poll(&port, 1, 0) != 1; turns++) {
		cr_assert_lt(turns, 5000);
		turn_node(&node_b, 2);
	}
	close(accept(port.fd, NULL, NULL));
}

Test(link_encryption, hosts_that_both_have_a_key_never_link_without_it)
{
	for (unsigned dropped = 1; dropped <= 6; dropped++) {
		memset(&node_a, 0, sizeof(node_a));
		memset(&node_b, 0, sizeof(node_b));
		prepare_both();
		give_key(&node_a, 'k', true);
		give_key(&node_b, 'k', true);
		begin_node(&node_b, EPOLL);
		for (unsigned i = 0; i < dropped; i++)
			drop_next_connection();
		begin_node(&node_a, EPOLL);
		TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
		cr_expect(count_told(&node_a, LINK_UP) == 1 && last_told(&node_a, LINK_UP)->encrypted, "after %u",
			  dropped);
		cr_expect(count_told(&node_b, LINK_UP) == 1 && last_told(&node_b, LINK_UP)->encrypted, "after %u",
			  dropped);
		end_nodes();
	}
}

Test(link_encryption, insecure_links_are_sealed_where_both_have_the_key)
{
	prepare_both();
	give_key(&node_a, 'k', true);
	give_key(&node_b, 'k', true);
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	cr_expect(last_told(&node_a, LINK_UP)->encrypted);
	cr_expect(last_told(&node_b, LINK_UP)->encrypted);
	end_nodes();
}

EACH_ENGINE(insecure_links_go_to_hosts_without_a_key_whoever_dials)
{
	struct node *with_key[] = { &node_a, &node_b };

	for (size_t i = 0; i < ARRAY_LEN(with_key); i++) {
		memset(&node_a, 0, sizeof(node_a));
		memset(&node_b, 0, sizeof(node_b));
		prepare_both();
		give_key(with_key[i], 'k', true);
		begin_both(*engine);
		TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
		cr_expect_not(last_told(&node_a, LINK_UP)->encrypted);
		cr_expect_not(last_told(&node_b, LINK_UP)->encrypted);
		cr_expect_eq(count_unusual(&node_b), 0, "who dials says nothing of it");
		cr_assert_eq(links_send(node_a.links, 2, a_frame, make_frame(8, 1)), 0);
		TURN_NODES_UNTIL(count_told(&node_b, LINK_FRAME));
		end_nodes();
	}
}
