/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing of host lists and host files, in the formats that users and batch systems write. */
#include "tools/paxctl/job/hosts.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static struct hosts h;

static void expect_names(const char *names)
{
	char all[256] = "", *end = all;

	for (unsigned i = 0; i < h.count; i++)
		end = stpcpy(stpcpy(end, i ? " " : ""), h.names[i]);
	cr_expect_str_eq(all, names);
}

static void expect(const char *text, const char *names)
{
	cr_assert(hosts_parse(&h, text), "%s: %s", text, h.error);
	expect_names(names);
}

static void expect_refusal(const char *text, const char *why)
{
	cr_assert_not(hosts_parse(&h, text), "%s", text);
	cr_expect(strstr(h.error, why), "%s: %s", text, h.error);
}

static bool read_bytes(const char *bytes, size_t len)
{
	FILE *file = tmpfile();
	char path[32];

	cr_assert(file);
	cr_assert_eq(write(fileno(file), bytes, len), (ssize_t)len);
	snprintf(path, sizeof(path), "/dev/fd/%d", fileno(file));
	bool ok = hosts_from_argument(&h, path);
	fclose(file);
	return ok;
}

Test(hosts, reads_lists)
{
	expect("a", "a");
	expect("login,n[08-10,12]", "login n08 n09 n10 n12");
	expect("a, b ,c,", "a b c");
	expect("a:4,b[1-2]:2", "a b1 b2");
	expect("10.0.0.1,10.0.0.2", "10.0.0.1 10.0.0.2");
	expect("a 16 b 16", "a b");                                                         /* LSB_MCPU_HOSTS */
	expect("a 4 all.q@a UNDEFINED\nb 2 all.q@b 0,0:0,1\nb 1 long.q@b <NULL>\n", "a b"); /* PE_HOSTFILE */
}

Test(hosts, names_each_host_once)
{
	expect("a a b A a.example.org b", "a b");
	expect("a.example.org a.invalid ab", "a.example.org a.invalid ab");
}

Test(hosts, reads_a_file_as_an_editor_saves_it)
{
	static const char text[] =
		"\xef\xbb\xbf# rack 1\r\n\r\na slots=4 max_slots=8\r\n\tb:4:ifhn=b-ib # spare\r\na\rc";

	cr_assert(read_bytes(text, strlen(text)), "%s", h.error);
	expect_names("a b c");
}

static void expect_of_file(const char *text, const char *names)
{
	cr_assert(read_bytes(text, strlen(text)), "%s: %s", text, h.error);
	expect_names(names);
}

static void expect_refusal_of_file(const char *text, const char *why)
{
	cr_assert_not(read_bytes(text, strlen(text)), "%s", text);
	cr_expect(strstr(h.error, why), "%s: %s", text, h.error);
}

Test(hosts, a_header_line_is_not_a_host)
{
	expect_of_file("hostname\na\nb\n", "a b");
	expect_of_file("\xef\xbb\xbf\"Hostname\"\r\n\"a\"\r\n\"b\"\r\n", "a b");
	expect_of_file("# rack 1\n\nHOSTNAMES \na\nHOSTNAMES\nb\n", "a b");
	expect_of_file("NODELIST\nlogin,n[1-2]\n", "login n1 n2");
	cr_assert(hosts_from_argument(&h, "NODELIST\nn[1-2]"), "%s", h.error);
	expect_names("n1 n2");
	expect_refusal_of_file("NODELIST\n", "no host is named");
}

Test(hosts, only_the_first_column_of_a_table_has_hosts)
{
	expect_of_file("host,slots\na,4\n,\nb,8\n", "a b");
	expect_of_file("Node; CPUs; Comment\na; 4; one of the old nodes\n\"b,c\";8;\n", "a b c");
	expect_of_file("hostname,address\nn[1,3],10.0.0.1 # spare\n", "n1 n3");
	expect_of_file("host\tstate\na\tidle\n\tb\tidle\n", "a b");
	expect_of_file("NODELIST NODES PARTITION STATE\n a,n[1-2] 3 debug* idle\n", "a n1 n2");
	expect_of_file("a,4\nb,8\n", "a b");
}

Test(hosts, refuses_a_table_whose_hosts_are_elsewhere)
{
	expect_refusal_of_file("PARTITION STATE NODELIST\ndebug idle n1\n", "heading \"NODELIST\"");
	expect_refusal_of_file("id,host\n1,a\n", "heading \"host\"");
	expect_refusal_of_file("Our cluster\nhostname\na\n", "heading \"hostname\"");
}

Test(hosts, a_host_that_is_named_like_a_heading_is_not_dropped)
{
	expect_refusal_of_file("node\nb\n", "\"node:1\" for a host");
	expect_refusal_of_file("nodes n1 n2\nn3\n", "what may be a host");
	expect_of_file("node:1\nb\n", "node b");
	expect_of_file("node slots=4\nb\n", "node b");
	expect_of_file("a\nnode\nb\n", "a node b");
	expect_of_file("node\n", "node");
	expect("node\nhostname\n", "node hostname"); /* A batch system writes no header line. */
}

Test(hosts, refuses_a_file_without_names)
{
	cr_expect_not(read_bytes("", 0));
	cr_expect_str_eq(h.error, "no host is named");
	cr_expect_not(read_bytes("\xff\xfen\0001\0", 6));
	cr_expect(strstr(h.error, "UTF-8"));
	cr_expect_not(hosts_from_argument(&h, "/"));
	cr_expect(strstr(h.error, "cannot read"));
	cr_expect_not(hosts_from_argument(&h, "/dev/null/hosts"));
	cr_expect(strstr(h.error, "cannot open"));
}

Test(hosts, refuses_what_a_shell_or_ssh_would_not_take_as_a_name)
{
	expect_refusal("a;b", "\"a;b\": a host name has");
	expect_refusal("-v", "a host name has");
	expect_refusal("fe80::1", "a host name has");
	expect_refusal("a\033b", "\"a\\x1bb\"");
	expect_refusal("n[1-", "brackets");
	expect_refusal("a123456789b123456789c123456789d123456789e123456789f123456789g123", "1 to 63");
}

Test(hosts, takes_as_many_as_a_cluster_can_have)
{
	cr_assert(hosts_parse(&h, "n[1-1023],n[1-1023]"));
	cr_expect_eq(h.count, 1023);
	expect_refusal("n[1-1024]", "at most 1023 nodes");
}

Test(hosts, a_host_has_the_rank_of_its_first_mention)
{
	expect("other", "other");
	expect("node[1,1-2,2,1,3]", "node1 node2 node3");
	cr_expect(h.ranks[0] == 0 && h.ranks[1] == 2 && h.ranks[2] == 5);
}
