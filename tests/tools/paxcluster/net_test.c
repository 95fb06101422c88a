/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/paxcluster/net.h"

Test(net, free_ports_differ_and_can_be_listened_on)
{
	uint16_t ports[32];

	cr_assert(net_free_ports(ports, 32));
	for (int i = 0; i < 32; i++) {
		struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(ports[i]), .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
		int fd = socket(AF_INET, SOCK_STREAM, 0);

		cr_assert_lt(ports[i], 32768, "the kernel gives those to connections");
		cr_assert_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0); /* fails if a port repeats */
		cr_assert_eq(listen(fd, 1), 0);
	}
}

/* A chosen port must stay reserved. Otherwise two clusters that start at the same time would both find it free. */
Test(net, a_free_port_is_not_given_to_another_cluster)
{
	uint16_t port;
	int status;

	cr_assert(net_free_ports(&port, 1));
	pid_t other = fork();
	if (other == 0)
		_exit(net_reserve_port(port));
	cr_assert_eq(waitpid(other, &status, 0), other);
	cr_assert_eq(status, 0, "both have it");
}
