/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server: the processes of other lock services, their private directory and their ports. However paxbench ends, the
 * kernel kills these processes and a shell removes the directory.
 *
 * Used by: peers, counter, redis, etcd, mpi, flock.
 */
#ifndef PAXSHM_BENCH_PEERS_SERVER_H
#define PAXSHM_BENCH_PEERS_SERVER_H

#include "bench/peers/peer.h"

struct server {
	char name[24]; /* its output goes to NAME.log in the directory */
	pid_t pid;     /* 0: it has ended */
	int status;    /* then as from waitpid() */
	uint64_t started_ns;
	struct server *next;
};

/* Makes the directory. 0, or -errno and a line on standard error. */
int servers_begin(void);

/* Kills all servers, frees their ports and removes the directory. */
void servers_end(void);

/* The path of a file in the directory, valid until the next call. */
const char *server_path(const char *name);

/* Reserves a free port of 127.0.0.1 for a server that binds with SO_REUSEADDR. 0: there is none. */
unsigned server_port(void);

/* Whether `program` is in PATH. If not, *status names the Debian package. */
bool server_installed(const char *program, const char *package, struct peer_status *status);

/* Runs a command of the shell in the directory, in a session of its own. `s` must live until servers_end(). */
void server_start(struct server *s, const char *name, const char *format, ...) __attribute__((format(printf, 3, 4)));

bool server_runs(struct server *s);

/* For a loop that waits until the server is ready: sleeps briefly. false: the server has ended or has taken too long,
 * and *status has the last line of its output. */
bool server_pause(struct server *s, struct peer_status *status);

/* Waits for the end of a command. false: it has failed, as *status says. */
bool server_finish(struct server *s, struct peer_status *status);

/* Runs `program --version`, and takes the first number with dots from its output. false: as server_finish(). */
bool server_version(const char *program, struct peer_status *status);

/* The first line of the output that contains `word`, or the last line if `word` is NULL. false: there is none. */
bool server_said(const struct server *s, const char *word, char ret[WORKER_WHY]);

void server_kill(struct server *s);

#endif
