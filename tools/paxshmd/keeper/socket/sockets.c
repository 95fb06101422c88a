/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/socket/sockets.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/config/default_paths.h"

int sockets_listen_programs(const char *socket_path, bool is_private, char *why)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct stat st;
	mode_t mask;
	int fd, rc;

	if (strlen(socket_path) >= sizeof(address.sun_path))
		return because(why, -ENAMETOOLONG,
			       "%s: the path of a socket can have %zu bytes at most; give a shorter --socket",
			       socket_path, sizeof(address.sun_path) - 1);
	strcpy(address.sun_path, socket_path);
	if (!lstat(socket_path, &st)) {
		if (!S_ISSOCK(st.st_mode) && !(S_ISLNK(st.st_mode) && default_paths_temporary(socket_path)))
			return because(why, -EEXIST,
				       "%s: exists and is not a socket; remove it, or give another --socket",
				       socket_path);
		/* Stale: this keeper holds the lock file, so no other serves the socket. */
		unlink(socket_path);
	}
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return because(why, -errno, "cannot create a UNIX socket: %s", strerror(errno));
	mask = umask(is_private ? 0177 : 0111);
	rc = bind(fd, (struct sockaddr *)&address, sizeof(address)) || listen(fd, SOMAXCONN) ? -errno : 0;
	umask(mask);
	if (rc) {
		close(fd);
		return because(why, rc, "%s: cannot listen: %s; give a --socket in a directory that you may write to",
			       socket_path, strerror(-rc));
	}
	return fd;
}

int sockets_listen_hosts(const struct config *c, char *why)
{
	const struct config_host *h = &c->hosts[c->self];
	unsigned n = addresses_count(h->addresses);
	int fd = -1, rc = -EADDRNOTAVAIL;

	for (unsigned i = 0; i < n && rc == -EADDRNOTAVAIL; i++) {
		fd_close(&fd);
		fd = socket(h->addresses[i].any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		if (fd >= 0)
			rc = address_listen(&h->addresses[i], fd);
		else if (errno != EAFNOSUPPORT)
			rc = -errno;
	}
	if (fd < 0 && rc == -EADDRNOTAVAIL)
		fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return because(why, -errno, "%s:%u: cannot create a socket for %s: %s", c->file, h->line,
			       h->address_text, strerror(errno));
	if (!rc || rc == -EADDRNOTAVAIL)
		return fd;
	close(fd);
	if (rc == -EADDRINUSE)
		return because(why, rc,
			       "%s:%u: host \"%s\": %s is in use by another program (ss -ltnp shows which): stop it, "
			       "or choose another port",
			       c->file, h->line, h->name, h->address_text);
	return because(why, rc, "%s:%u: host \"%s\": cannot listen on %s: %s; choose another address or port", c->file,
		       h->line, h->name, h->address_text, strerror(-rc));
}
