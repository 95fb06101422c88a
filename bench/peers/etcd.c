/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd: three members of etcd as a peer, by gRPC and without fsync. Each program has a lease.
 *
 * A fresh key is acquired at the leader by one transaction, which creates the key unless it exists; that is the
 * cheapest lock in etcd. Other keys use etcd's lock service, whose waiters sleep, with programs at all members.
 */
#include <string.h>

#include "bench/peers/grpc.h"
#include "bench/peers/server.h"

#define LEASE_S 1000000u /* the programs' etcd lease, which is so long that it needs no renewal */

/* Numbers of fields and values in etcd's API, version 3. */
enum { ANSWER_HEADER = 1, HEADER_MEMBER = 2, STATUS_LEADER = 4 };
enum { GRANT_TTL = 1, GRANTED_ID = 2 };
enum { COMPARE_TARGET = 2, COMPARE_KEY = 3, COMPARE_CREATE_REVISION = 5, TARGET_CREATE = 1 };
enum { PUT_KEY = 1, PUT_LEASE = 3, OPERATION_PUT = 2, TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_SUCCEEDED = 2 };
enum { LOCK_NAME = 1, LOCK_LEASE = 2, LOCKED_KEY = 2, RELEASE_KEY = 1 };

struct client {
	struct grpc *grpc;
	uint64_t lease;
	bool fresh;        /* the workload uses fresh keys */
	struct proto held; /* the key that a release deletes */
	const char *why;   /* describes the last failure */
};

static struct server members[PEER_HOSTS];
static unsigned client_port[PEER_HOSTS], leader;
static struct client client; /* each worker process has its own */

/* ---- calls ---- */

static bool call(struct client *c, const char *method, const struct proto *request, struct proto *ret_answer)
{
	c->why = c->grpc ? grpc_call(c->grpc, method, request, ret_answer) : "no connection";
	return !c->why;
}

/* Gets an etcd lease. etcd raises `seconds` to a minimum that its election timeout sets: 2 s by default. */
static bool grant_lease(struct client *c, unsigned seconds)
{
	struct proto request = { 0 }, answer;

	proto_put_number(&request, GRANT_TTL, seconds);
	if (!call(c, "/etcdserverpb.Lease/LeaseGrant", &request, &answer))
		return false;
	c->lease = proto_number(&answer, GRANTED_ID);
	return true;
}

/* Creates the key unless it exists. Returns 1 if it did, 0 if the key exists, and -1 if the call failed. */
static int create_key(struct client *c, const char *key)
{
	struct proto absent = { 0 }, put = { 0 }, operation = { 0 }, request = { 0 }, answer;

	proto_put_number(&absent, COMPARE_TARGET, TARGET_CREATE);
	proto_put_bytes(&absent, COMPARE_KEY, key, strlen(key));
	proto_put_number(&absent, COMPARE_CREATE_REVISION, 0);
	proto_put_bytes(&put, PUT_KEY, key, strlen(key));
	proto_put_number(&put, PUT_LEASE, c->lease);
	proto_put_bytes(&operation, OPERATION_PUT, put.bytes, put.length);
	proto_put_bytes(&request, TXN_COMPARE, absent.bytes, absent.length);
	proto_put_bytes(&request, TXN_SUCCESS, operation.bytes, operation.length);
	if (!call(c, "/etcdserverpb.KV/Txn", &request, &answer))
		return -1;
	if (proto_number(&answer, TXN_SUCCEEDED))
		return 1;
	c->why = "a fresh key was taken";
	return 0;
}

/* ---- in paxbench ---- */

static void launch_members(void)
{
	unsigned peer_port[PEER_HOSTS];
	char all[128] = "", name[16];

	for (unsigned i = 0; i < PEER_HOSTS; i++) {
		client_port[i] = server_port();
		peer_port[i] = server_port();
		snprintf(all + strlen(all), sizeof(all) - strlen(all), "%setcd-%u=http://127.0.0.1:%u", i ? "," : "", i,
			 peer_port[i]);
	}
	/* `env -i` clears the environment, in which ETCD_… variables may point to a real cluster. */
	for (unsigned i = 0; i < PEER_HOSTS; i++) {
		snprintf(name, sizeof(name), "etcd-%u", i);
		server_start(&members[i], name,
			     "clients=http://127.0.0.1:%u peers=http://127.0.0.1:%u; "
			     "exec env -i PATH=\"$PATH\" etcd --name %s --initial-cluster %s --unsafe-no-fsync "
			     "--listen-client-urls $clients --advertise-client-urls $clients "
			     "--listen-peer-urls $peers --initial-advertise-peer-urls $peers",
			     client_port[i], peer_port[i], name, all);
	}
}

/* Returns whether member i knows a leader. Sets `leader` if it is the leader itself. */
static bool is_led(unsigned i)
{
	struct client c = { .grpc = grpc_open(client_port[i]) };
	struct proto answer = { 0 }, header;

	call(&c, "/etcdserverpb.Maintenance/Status", &(struct proto){ 0 }, &answer);
	grpc_close(c.grpc);
	proto_bytes(&answer, ANSWER_HEADER, &header);
	uint64_t id = proto_number(&answer, STATUS_LEADER);

	if (id && id == proto_number(&header, HEADER_MEMBER))
		leader = i;
	return id != 0;
}

/* Checks that create_key() refuses a key that is held. cell_check() tests only etcd's lock service. */
static void check_transaction(struct peer_status *status)
{
	struct client c = { .grpc = grpc_open(client_port[leader]) };

	if (!grant_lease(&c, LEASE_S) || create_key(&c, "check") != 1 || create_key(&c, "check") != 0)
		peer_unavailable(status, PEER_FAILED, "etcd: %s", c.why ? c.why : "a held key was granted again");
	grpc_close(c.grpc);
}

static void start(const struct bench *b, struct peer_status *status)
{
	(void)b;
	if (!grpc_load(status) || !server_installed("etcd", "etcd-server", status) || !server_version("etcd", status))
		return;
	launch_members();
	for (unsigned i = 0; i < PEER_HOSTS; i++)
		while (!is_led(i))
			if (!server_pause(&members[i], status))
				return;
	for (unsigned core = 0; core < PEER_HOSTS; core++)
		peer_add_server(status, members[(leader + core) % PEER_HOSTS].pid, (int)core);
	check_transaction(status);
}

/* ---- in a worker ---- */

static bool checked(struct worker *w, bool ok)
{
	if (!ok)
		worker_fail(w, "etcd: %s", client.why);
	return ok;
}

static bool open_client(struct worker *w, const struct program *p)
{
	client.fresh = !p->pattern->keys;
	client.grpc = grpc_open(client_port[client.fresh || w->n == 1 ? leader : (leader + 1 + p->host) % PEER_HOSTS]);
	return checked(w, grant_lease(&client, p->doomed ? PEER_LEASE_S : LEASE_S));
}

static bool acquire(struct worker *w, const struct lock *lock)
{
	if (client.fresh)
		return checked(w, create_key(&client, lock->key) == 1);
	struct proto request = { 0 }, answer;

	proto_put_bytes(&request, LOCK_NAME, lock->key, PEER_KEY);
	proto_put_number(&request, LOCK_LEASE, client.lease);
	if (!checked(w, call(&client, "/v3lockpb.Lock/Lock", &request, &answer)))
		return false;
	proto_bytes(&answer, LOCKED_KEY, &client.held);
	return true;
}

static bool release(struct worker *w, const struct lock *lock)
{
	const char *method = client.fresh ? "/etcdserverpb.KV/DeleteRange" : "/v3lockpb.Lock/Unlock";
	struct proto request = { 0 }, answer;

	if (client.fresh)
		proto_put_bytes(&request, RELEASE_KEY, lock->key, PEER_KEY);
	else
		proto_put_bytes(&request, RELEASE_KEY, client.held.bytes, client.held.length);
	return checked(w, call(&client, method, &request, &answer));
}

const struct peer peer_etcd = { .id = "etcd",
				.name = "etcd",
				.replicates = true,
				.after_death = "freed at expiry",
				.lacks = { .batches = "paxbench's client of etcd makes one call at a time",
					   .shared = "its lock service has no shared mode" },
				.start = start,
				.open = open_client,
				.calls = { .acquire = acquire, .release = release } };
