/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server: the processes of other lock services, their private directory and their ports. However paxbench ends, the
 * kernel kills these processes and a shell removes the directory.
 */
#ifndef PAXSHM_BENCH_PEERS_SERVER_H
#define PAXSHM_BENCH_PEERS_SERVER_H

#include "bench/peers/peer.h"

struct server {
	char name[24]; /* its output goes to NAME.log in the servers' directory */
	pid_t pid;     /* 0 once the process has ended */
	int status;    /* its wait status after that */
	uint64_t started_ns;
	struct server *next;
};

/* Creates a private directory for the servers' files. Returns 0, or prints an error and returns -errno. */
int servers_begin(void);

/* Kills all servers, frees their ports and removes the directory. */
void servers_end(void);

/* Returns the path of a file in the servers' directory. It is valid until the next call. */
const char *server_path(const char *name);

/* Reserves a free port of 127.0.0.1 for a server that binds with SO_REUSEADDR. Returns 0 if there is none. */
unsigned server_port(void);

/* Returns whether `program` is in PATH. If not, *status names the Debian package. */
bool server_installed(const char *program, const char *package, struct peer_status *status);

/* Starts a shell command in the servers' directory, in a new session. `s` must live until servers_end(). */
void server_start(struct server *s, const char *name, const char *format, ...) __attribute__((format(printf, 3, 4)));

bool server_runs(struct server *s);

/* Sleeps briefly, in a loop that waits until the server is ready. Returns false if the server has ended or has taken
 * too long; *status then has the last line of its output. */
bool server_pause(struct server *s, struct peer_status *status);

/* Waits for the end of a command. Returns false, and sets *status, if it has failed. */
bool server_finish(struct server *s, struct peer_status *status);

/* Runs `program --version`, and stores the first number with dots in *status. Fails like server_finish(). */
bool server_version(const char *program, struct peer_status *status);

/* Copies the server's first output line that contains `word`, or its last line if `word` is NULL. False if none. */
bool server_said(const struct server *s, const char *word, char ret[WORKER_WHY]);

void server_kill(struct server *s);

#endif
