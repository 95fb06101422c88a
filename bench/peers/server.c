/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/peers/server.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/wait.h>

#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "lib/process/fork.h"

#define START_TIMEOUT_S 120u
#define PORTS_MAX 16u
#define DIRECTORY_BYTES (1ull << 30) /* each member of etcd preallocates 128 MB */

static char directory[PATH_MAX];
static struct server *running;
static int ports[PORTS_MAX];
static unsigned n_ports;
static pid_t remover;
static int remover_input;

/* ---- the directory ---- */

/* Chooses where the servers keep their files. It prefers memory, for fairness: paxshm waits for no disk either. */
static const char *parent_directory(void)
{
	const char *chosen = getenv("TMPDIR");
	struct statvfs fs;

	if (chosen && *chosen)
		return chosen;
	bool fits = statvfs("/dev/shm", &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize >= DIRECTORY_BYTES;

	return fits && !(fs.f_flag & ST_NOEXEC) && access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
}

/* Runs a shell that removes the servers' directory when `input` closes. It tries twice: dying servers add files. */
[[noreturn]] static void become_remover(int input)
{
	static const char script[] = "read -r end; command -p rm -rf \"$1\" 2>/dev/null || "
				     "{ command -p sleep 1; command -p rm -rf \"$1\"; }";

	setpgid(0, 0);
	signal(SIGINT, SIG_IGN);
	signal(SIGTERM, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	fork_unblock_signals();
	dup2(input, STDIN_FILENO);
	(void)exec_program("/bin/sh", (const char *[]){ "sh", "-c", script, "sh", directory, NULL });
	_exit(EXIT_NOT_FOUND);
}

static int start_remover(void)
{
	remover = fork_with_socket(FORK_SURVIVES, SOCK_STREAM, &remover_input);
	if (remover == 0)
		become_remover(remover_input);
	return MIN(remover, 0);
}

int servers_begin(void)
{
	const char *parent = parent_directory();
	char pattern[PATH_MAX];
	sigset_t all, before;

	snprintf(pattern, sizeof(pattern), "%s/paxbench.XXXXXX", parent);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before); /* block Ctrl-C until the clean-up process runs */
	int rc = mkdtemp(pattern) && realpath(pattern, directory) ? start_remover() : -errno;

	if (rc < 0) {
		rmdir(pattern);
		print_error("paxbench: peers: cannot create a directory in %s: %s; set TMPDIR\n", parent,
			    strerror(-rc));
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	return rc;
}

void servers_end(void)
{
	while (running)
		server_kill(running);
	while (n_ports)
		close(ports[--n_ports]);
	close(remover_input);
	waitpid(remover, NULL, 0);
}

const char *server_path(const char *name)
{
	static char path[PATH_MAX + 64];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	return path;
}

/* Reserves a port by keeping a socket bound to it, without listening. The kernel then gives it to no other program. */
unsigned server_port(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t length = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return 0;
	ASSERT(n_ports < PORTS_MAX);
	ports[n_ports++] = fd;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) < 0 ||
	    bind(fd, (struct sockaddr *)&address, length) < 0 ||
	    getsockname(fd, (struct sockaddr *)&address, &length) < 0)
		return 0;
	return ntohs(address.sin_port);
}

/* ---- processes ---- */

static const char *log_path(const struct server *s)
{
	char name[sizeof(s->name) + 4];

	snprintf(name, sizeof(name), "%s.log", s->name);
	return server_path(name);
}

[[noreturn]] static void become_server(const struct server *s, const char *command)
{
	int out = open(log_path(s), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	setsid(); /* like an agent, get a session: the scheduler may share out a core by sessions */
	setenv("TMPDIR", directory, 1);
	if (chdir(directory) == 0 && fork_set_stdio(FD_NULL, out, out))
		(void)exec_program("/bin/sh", (const char *[]){ "sh", "-c", command, NULL });
	_exit(EXIT_NOT_FOUND);
}

void server_start(struct server *s, const char *name, const char *format, ...)
{
	char command[2048];
	va_list args;

	va_start(args, format);
	int length = vsnprintf(command, sizeof(command), format, args);
	va_end(args);
	ASSERT(length < (int)sizeof(command));
	*s = (struct server){ .started_ns = now_ns(), .status = -1 };
	snprintf(s->name, sizeof(s->name), "%s", name);
	pid_t pid = fork_child(SIGKILL);

	if (pid == 0)
		become_server(s, command);
	if (pid < 0)
		return;
	s->pid = pid;
	s->next = running;
	running = s;
}

static void reap(struct server *s, int flags)
{
	if (!s->pid || waitpid(s->pid, &s->status, flags) == 0)
		return;
	s->pid = 0;
	struct server **at = &running;

	while (*at != s)
		at = &(*at)->next;
	*at = s->next;
}

bool server_runs(struct server *s)
{
	reap(s, WNOHANG);
	return s->pid != 0;
}

void server_kill(struct server *s)
{
	if (s->pid)
		kill(s->pid, SIGKILL); /* the pid is valid until it is reaped */
	reap(s, 0);
}

bool server_said(const struct server *s, const char *word, char ret[WORKER_WHY])
{
	FILE *log = fopen(log_path(s), "re");
	char line[1024];
	bool found = false;

	while (log && !(word && found) && fgets(line, sizeof(line), log)) {
		/* Skips empty lines, and the lines of dashes or stars that some programs put around a message. */
		if (word ? !strstr(line, word) : line[strspn(line, "-* \n")] == '\0')
			continue;
		snprintf(ret, WORKER_WHY, "%.*s", (int)strcspn(line, "\n"), line);
		found = true;
	}
	if (log)
		fclose(log);
	return found;
}

static bool failed(struct server *s, struct peer_status *status)
{
	char line[WORKER_WHY] = "no output";
	const char *what = s->pid ? "does not answer" : "has ended";

	server_said(s, NULL, line);
	server_kill(s);
	return peer_unavailable(status, PEER_FAILED, "%s %s: %s", s->name, what, line);
}

static bool is_overdue(const struct server *s)
{
	return now_ns() - s->started_ns > START_TIMEOUT_S * NS_PER_S;
}

bool server_pause(struct server *s, struct peer_status *status)
{
	sleep_ns(20 * NS_PER_MS);
	return (server_runs(s) && !is_overdue(s)) || failed(s, status);
}

bool server_finish(struct server *s, struct peer_status *status)
{
	while (server_runs(s) && !is_overdue(s))
		sleep_ns(2 * NS_PER_MS);
	return s->status == 0 || failed(s, status);
}

bool server_installed(const char *program, const char *package, struct peer_status *status)
{
	static struct server s;

	server_start(&s, "sh", "command -v %s", program);
	return server_finish(&s, status) ||
	       peer_unavailable(status, PEER_MISSING, "%s is not installed (Debian: %s)", program, package);
}

bool server_version(const char *program, struct peer_status *status)
{
	static struct server s;
	char line[WORKER_WHY] = "";

	server_start(&s, program, "exec %s --version", program);
	if (!server_finish(&s, status))
		return false;
	server_said(&s, ".", line);
	const char *number = line + strcspn(line, "0123456789");

	snprintf(status->version, sizeof(status->version), "%.*s", (int)strspn(number, "0123456789."), number);
	return true;
}
