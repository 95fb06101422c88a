/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/peers/wire.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <net/if.h>
#include <linux/fib_rules.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "bench/harness/process.h"
#include "bench/harness/sync.h"
#include "lib/base/print.h"

#define DEVICE "wire"
#define DEVICE_SETTINGS "/proc/sys/net/ipv4/conf/" DEVICE "/"
#define TABLE 100     /* the routing table that sends packets into the TUN device while they are delayed */
#define MTU 65535u    /* the same as on the loopback interface */
#define PACKETS 1024u /* the most packets in the delay queue; more wait in the kernel */

static int tun = -1;

/* ---- routes (rtnetlink(7)). These functions return false with errno. ---- */

struct request {
	struct nlmsghdr header;
	union {
		struct rtmsg route;
		struct fib_rule_hdr rule;
	};
	unsigned char attributes[64];
};

static struct request request_of(uint16_t type)
{
	bool adds = type == RTM_NEWRULE || type == RTM_NEWROUTE;

	return (struct request){ .header = { .nlmsg_len = offsetof(struct request, attributes),
					     .nlmsg_type = type,
					     .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | (adds ? NLM_F_CREATE : 0) } };
}

static void put(struct request *r, uint16_t type, const void *value, size_t size)
{
	struct rtattr attribute = { .rta_len = (uint16_t)RTA_LENGTH(size), .rta_type = type };
	unsigned char *at = (unsigned char *)r + r->header.nlmsg_len;

	memcpy(at, &attribute, sizeof(attribute));
	memcpy(at + sizeof(attribute), value, size);
	r->header.nlmsg_len += (uint32_t)RTA_SPACE(size);
}

static void put_number(struct request *r, uint16_t type, uint32_t value)
{
	put(r, type, &value, sizeof(value));
}

static bool ask_kernel(const struct request *r)
{
	struct {
		struct nlmsghdr header;
		struct nlmsgerr result;
	} answer;
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);

	if (fd < 0)
		return false;
	bool answered = send(fd, r, r->header.nlmsg_len, 0) > 0 && recv(fd, &answer, sizeof(answer), 0) > 0;
	int error = answered ? -answer.result.error : errno;

	close(fd);
	errno = error;
	return error == 0;
}

static bool change_rule(uint16_t type, uint32_t priority, uint8_t table)
{
	struct request r = request_of(type);

	r.rule = (struct fib_rule_hdr){ .family = AF_INET, .table = table, .action = FR_ACT_TO_TBL };
	put_number(&r, FRA_PRIORITY, priority);
	if (table == TABLE) /* match only what programs send, not what returns from the TUN device */
		put(&r, FRA_IIFNAME, "lo", sizeof("lo"));
	return ask_kernel(&r);
}

/* Makes the kernel consult the routing table TABLE before that of local addresses, which otherwise comes first. */
static bool order_tables(void)
{
	return change_rule(RTM_NEWRULE, 1, TABLE) && change_rule(RTM_NEWRULE, 2, RT_TABLE_LOCAL) &&
	       change_rule(RTM_DELRULE, 0, RT_TABLE_LOCAL);
}

static bool change_route(uint16_t type)
{
	struct request r = request_of(type);

	r.route = (struct rtmsg){ .rtm_family = AF_INET,
				  .rtm_dst_len = 8,
				  .rtm_table = TABLE,
				  .rtm_protocol = RTPROT_STATIC,
				  .rtm_scope = RT_SCOPE_LINK,
				  .rtm_type = RTN_UNICAST };
	put_number(&r, RTA_DST, htonl(INADDR_LOOPBACK & IN_CLASSA_NET));
	put_number(&r, RTA_PREFSRC, htonl(INADDR_LOOPBACK));
	put_number(&r, RTA_OIF, if_nametoindex(DEVICE));
	return ask_kernel(&r);
}

/* ---- the namespace and its devices ---- */

/* Enters a new network namespace. A user namespace, if needed, keeps the ids, so that no child gains privilege. */
static bool enter_namespace(void)
{
	char users[32], groups[32];

	snprintf(users, sizeof(users), "%u %u 1", geteuid(), geteuid());
	snprintf(groups, sizeof(groups), "%u %u 1", getegid(), getegid());
	return unshare(CLONE_NEWNET) == 0 ||
	       (unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0 && process_write_file("/proc/self/setgroups", "deny") &&
		process_write_file("/proc/self/uid_map", users) && process_write_file("/proc/self/gid_map", groups));
}

static bool configure(unsigned long what, struct ifreq device)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool done = fd >= 0 && ioctl(fd, what, &device) == 0;

	if (fd >= 0)
		close(fd);
	return done;
}

static bool make_devices(void)
{
	return ioctl(tun, TUNSETIFF, &(struct ifreq){ .ifr_name = DEVICE, .ifr_flags = IFF_TUN | IFF_NO_PI }) == 0 &&
	       configure(SIOCSIFMTU, (struct ifreq){ .ifr_name = DEVICE, .ifr_mtu = MTU }) &&
	       configure(SIOCSIFFLAGS, (struct ifreq){ .ifr_name = DEVICE, .ifr_flags = IFF_UP }) &&
	       configure(SIOCSIFFLAGS, (struct ifreq){ .ifr_name = "lo", .ifr_flags = IFF_UP }) &&
	       process_write_file(DEVICE_SETTINGS "route_localnet", "1") &&
	       process_write_file(DEVICE_SETTINGS "accept_local", "1");
}

/* Sets up the namespace, device and routes. Returns NULL, or the step that failed. */
static const char *set_up(void)
{
	if (!enter_namespace())
		return "create a network namespace";
	tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (tun < 0)
		return "open /dev/net/tun";
	if (!make_devices())
		return "create a TUN device";
	return order_tables() && change_route(RTM_NEWROUTE) && change_route(RTM_DELROUTE) ? NULL : "change routes";
}

static void set_up_in_worker(struct worker *w, const void *with)
{
	const char *failed = set_up();

	(void)with;
	if (failed)
		worker_fail(w, "cannot %s: %s", failed, strerror(errno));
}

/* Tries the set-up in a child first, because paxbench could not leave a namespace that turns out to be useless. */
bool wire_open(char ret_why[WORKER_WHY])
{
	struct worker_group trial;

	snprintf(ret_why, WORKER_WHY, "cannot start a process");
	bool works =
		group_start(&trial, &(struct group_plan){ .name = "wire", .n = 1, .begin = set_up_in_worker }) == 0 &&
		!group_errors(&trial, ret_why);

	group_stop(&trial);
	const char *failed = works ? set_up() : NULL;

	if (failed)
		snprintf(ret_why, WORKER_WHY, "cannot %s: %s", failed, strerror(errno));
	return works && !failed;
}

/* ---- the delayer ---- */

struct packet {
	uint64_t due_ns;
	size_t length;
	unsigned char bytes[MTU];
};

static struct worker_group delayer;
static uint64_t delay;

static bool take(struct packet *p)
{
	ssize_t n = read(tun, p->bytes, sizeof(p->bytes));

	if (n <= 0)
		return false;
	p->due_ns = now_ns() + delay;
	p->length = (size_t)n;
	return true;
}

static void deliver(struct worker *w, const struct packet *p)
{
	if (write(tun, p->bytes, p->length) < 0)
		worker_fail(w, "%s", strerror(errno));
}

/* Moves the process that delays packets into a new session. The scheduler may divide time by sessions, and this process
 * must not use the measured programs' share. */
static void leave_session(struct worker *w, const void *with)
{
	(void)w, (void)with;
	setsid();
}

static void delay_packets(struct worker *w, const void *with)
{
	struct packet *queue = worker_shared(w);
	uint64_t head = 0, tail = 0;

	(void)with;
	for (bool goes_on = true; goes_on || head != tail;) {
		goes_on = worker_goes_on(w);
		if (head == tail) /* the queue is empty: reuse its first slots, which are in the cache */
			head = tail = 0;
		while (tail - head < PACKETS && take(&queue[tail % PACKETS]))
			tail++;
		if (head != tail && queue[head % PACKETS].due_ns <= now_ns())
			deliver(w, &queue[head++ % PACKETS]);
	}
}

int wire_start(uint64_t delay_ns, int core)
{
	static const struct group_plan plan = { .name = "wire",
						.n = 1,
						.begin = leave_session,
						.turn = delay_packets,
						.shared_bytes = PACKETS * sizeof(struct packet) };

	delay = delay_ns;
	int rc = group_start(&delayer, &plan);

	if (rc < 0)
		return rc;
	worker_pin(delayer.pids[0], core);
	group_go(&delayer);
	if (change_route(RTM_NEWROUTE))
		return 0;
	rc = -errno;
	print_error("paxbench: wire: cannot add its route: %s\n", strerror(-rc));
	return rc;
}

void wire_stop(void)
{
	char why[WORKER_WHY];
	uint64_t took_ns;

	change_route(RTM_DELROUTE);
	group_halt(&delayer, &took_ns);
	group_stop(&delayer);
	if (group_errors(&delayer, why))
		print_error("paxbench: wire: packets were lost: %s\n", why);
}
