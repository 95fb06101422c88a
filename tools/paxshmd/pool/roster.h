/* SPDX-License-Identifier: Apache-2.0 */
/*
 * roster: what servers and jobs must know about the cluster of one name: its key, its settings and its servers.
 * docs/protocol.md describes the text.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_ROSTER_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_ROSTER_H

#include "net/address.h"
#include "net/tls/tls.h"
#include "shm/layout.h"

#define ROSTER_VERSION 1u
#define ROSTER_SERVERS 16u
#define ROSTER_TEXT_MAX 16384u
#define ROSTER_SERVER_SUFFIX "+serve" /* of the name of a server, so that a job on its host gets the plain name */
#define ROSTER_HOST_BYTES (NAME_BYTES - sizeof(ROSTER_SERVER_SUFFIX) + 1)
#define ROSTER_LEASE_MAX_S 600u
#define ROSTER_NOTICE_S 2u /* a server renews leases for so long after it began to read a roster of its cluster */

/* Where a process runs. Each field is 0 if it is not known. */
struct place {
	uint64_t machine; /* hash of host name and machine-id(5) */
	uint64_t boot;    /* hash of the kernel's boot id */
	uint64_t network; /* inode of the network namespace */
};

/* One member of the cluster. Its id and state pass from one `paxctl serve` to the next; the other fields describe the
 * last of those processes. */
struct server {
	uint16_t id;
	uint64_t state; /* random, not 0: names its state directory, and tells it from earlier members with this id */
	bool is_voter;  /* a desired voter; else a spare */
	bool has_ended; /* the process has reported that its keeper and agent have ended */
	char host[ROSTER_HOST_BYTES];
	struct place place;
	uint32_t pid;
	union address addresses[ADDRESSES_MAX];
};

struct roster {
	uint64_t generation; /* from the file's name; 0: there is no roster yet */
	char cluster[NAME_BYTES];
	uint8_t key[TLS_KEY_BYTES];
	uint32_t locks, lease_s;
	bool is_founded; /* the first server has written its era file. Until then no other host joins */
	uint32_t wait_s; /* before founding: the locks of a cluster that this one replaces can be held for so long */
	unsigned n_servers;
	struct server servers[ROSTER_SERVERS];
};

/* Returns the length; 0: out of memory. */
size_t roster_format(const struct roster *r, char ret[ROSTER_TEXT_MAX]);
/* Changes `text`, and sets the generation to 0. 0; -EPROTONOSUPPORT: a later version; -EBADMSG. */
int roster_parse(char *text, struct roster *ret);

int roster_find(const struct roster *r, uint64_t state); /* the server's index; -1: none has this state */
unsigned roster_count_voters(const struct roster *r);
const char *roster_server_name(const char *host, char ret[NAME_BYTES]); /* in the cluster; returns ret */

/* What the leader knows of a server. LOST: it has been away for longer than a host lease. */
enum presence { SERVER_PRESENT, SERVER_AWAY, SERVER_LOST };

/* Makes the change that is due, and returns whether there was one. A spare replaces a lost voter. Three present
 * servers all become voters, and so do five. Lost spares are removed, so none of them may still be a voter in force. */
bool roster_choose_voters(struct roster *r, const enum presence presence[ROSTER_SERVERS]);

#endif
