/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/socket/sockets.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/tools/paxshmd/own_dir.h"

static char why[CONFIG_WHY], path[128];
static struct config config;

static const char *in_dir(const char *name)
{
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return path;
}

TestSuite(sockets, .init = make_dir, .fini = remove_dir);

static int connect_to(const char *socket_path)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0), rc;

	strcpy(a.sun_path, socket_path);
	rc = connect(fd, (struct sockaddr *)&a, sizeof(a)) ? -errno : 0;
	close(fd);
	return rc;
}

Test(sockets, a_stale_socket_is_replaced)
{
	struct stat st;
	int fd = sockets_listen_programs(in_dir("s"), false, why);

	cr_assert_geq(fd, 0, "%s", why);
	cr_assert_eq(connect_to(path), 0);
	close(fd);
	cr_assert_eq(connect_to(path), -ECONNREFUSED, "it is stale now");
	cr_assert_geq(sockets_listen_programs(path, false, why), 0, "%s", why);
	cr_assert_eq(connect_to(path), 0);
	cr_assert_eq(stat(path, &st), 0);
	cr_assert_eq(st.st_mode & 0777, 0666);
}

Test(sockets, nothing_but_a_socket_is_removed)
{
	int fd = open(in_dir("s"), O_CREAT | O_WRONLY, 0600);

	close(fd);
	cr_assert_eq(sockets_listen_programs(path, false, why), -EEXIST);
	cr_assert(strstr(why, "exists and is not a socket; remove it, or give another --socket"), "%s", why);
	cr_assert_eq(access(path, F_OK), 0);
	cr_assert_eq(symlink("/etc/passwd", in_dir("l")), 0);
	cr_assert_eq(sockets_listen_programs(path, false, why), -EEXIST);
}

Test(sockets, a_path_too_long_is_refused)
{
	char longer[200];

	memset(longer, 'x', sizeof(longer) - 1);
	longer[0] = '/';
	longer[sizeof(longer) - 1] = 0;
	cr_assert_eq(sockets_listen_programs(longer, false, why), -ENAMETOOLONG);
	cr_assert(strstr(why, "can have 107 bytes at most"));
}

static void config_at(const char *address, uint16_t port)
{
	struct sockaddr_in *in = (struct sockaddr_in *)&config.hosts[0].address;

	config_single(&config);
	config.single = false;
	strcpy(config.file, "/etc/x.conf");
	strcpy(config.hosts[0].name, "a");
	snprintf(config.hosts[0].address_text, sizeof(config.hosts[0].address_text), "%s:%u", address, port);
	config.hosts[0].line = 12;
	config.hosts[0].address_len = sizeof(*in);
	in->sin_family = AF_INET;
	in->sin_port = htons(port);
	cr_assert_eq(inet_pton(AF_INET, address, &in->sin_addr), 1);
}

Test(sockets, the_error_for_a_port_in_use_names_the_line_of_the_configuration)
{
	struct sockaddr_in in;
	socklen_t len = sizeof(in);

	config_at("127.0.0.1", 0);
	int fd = sockets_listen_hosts(&config, why);
	cr_assert_geq(fd, 0, "%s", why);
	cr_assert_eq(getsockname(fd, (struct sockaddr *)&in, &len), 0);
	config_at("127.0.0.1", ntohs(in.sin_port));
	cr_assert_eq(sockets_listen_hosts(&config, why), -EADDRINUSE);
	cr_assert_eq(strncmp(why, "/etc/x.conf:12: host \"a\": 127.0.0.1:", 36), 0, "%s", why);
	cr_assert(strstr(why, "is in use by another program (ss -ltnp shows which): stop it, or choose another port"),
		  "%s", why);
}

/* The address may appear later, because networks come up late during a boot. */
Test(sockets, an_address_that_is_not_up_is_left_to_the_agent)
{
	int listens = 1, fd;
	socklen_t len = sizeof(listens);

	config_at("192.0.2.1", 7000);
	fd = sockets_listen_hosts(&config, why);
	cr_assert_geq(fd, 0, "%s", why);
	cr_assert_eq(getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &len), 0);
	cr_assert_eq(listens, 0);
}
