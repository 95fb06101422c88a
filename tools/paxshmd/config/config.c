/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/config/config_internal.h"

#include <confuse.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sysexits.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/optional.h"
#include "lib/base/print.h"
#include "tools/paxshmd/spaces/config/config_names.h"
#include "tools/paxshmd/spaces/config/space.h"

static struct optional libconfuse = { .soname = "libconfuse.so.2", .newest = "cfg_opt_rmnsec" };
#define cfg_free OPTIONAL_FUNCTION(libconfuse, cfg_free)
#define cfg_init OPTIONAL_FUNCTION(libconfuse, cfg_init)
#define cfg_opt_getnbool OPTIONAL_FUNCTION(libconfuse, cfg_opt_getnbool)
#define cfg_opt_getnint OPTIONAL_FUNCTION(libconfuse, cfg_opt_getnint)
#define cfg_opt_getnsec OPTIONAL_FUNCTION(libconfuse, cfg_opt_getnsec)
#define cfg_opt_getnstr OPTIONAL_FUNCTION(libconfuse, cfg_opt_getnstr)
#define cfg_opt_name OPTIONAL_FUNCTION(libconfuse, cfg_opt_name)
#define cfg_opt_rmnsec OPTIONAL_FUNCTION(libconfuse, cfg_opt_rmnsec)
#define cfg_opt_size OPTIONAL_FUNCTION(libconfuse, cfg_opt_size)
#define cfg_parse_buf OPTIONAL_FUNCTION(libconfuse, cfg_parse_buf)
#define cfg_set_error_function OPTIONAL_FUNCTION(libconfuse, cfg_set_error_function)
#define cfg_set_validate_func OPTIONAL_FUNCTION(libconfuse, cfg_set_validate_func)
#define cfg_title OPTIONAL_FUNCTION(libconfuse, cfg_title)

/* ---- settings that are whole numbers ---- */

static const struct number {
	const char *name;
	size_t at;
	long least, most;
} numbers[] = {
	{ "locks", offsetof(struct config, locks), 1, TABLE_ROWS_MAX },
	{ "claims", offsetof(struct config, claims), 1, TABLE_ROWS_MAX },
	{ "sessions", offsetof(struct config, sessions), 1, SESSIONS_MAX },
	{ "heartbeat_ms", offsetof(struct config, heartbeat_ms), 1, 60 * 1000 },
	{ "leader_lease_ms", offsetof(struct config, leader_lease_ms), 3, 600 * 1000 },
	{ "host_lease_ms", offsetof(struct config, host_lease_ms), 12, 3600 * 1000 },
	{ "drift_ppm", offsetof(struct config, drift_ppm), 0, 100 * 1000 },
	{ "handover_max", offsetof(struct config, handover_max), 0, 1000 * 1000 },
	{ "handover_ms", offsetof(struct config, handover_ms), 0, 60 * 1000 },
	{ "keep_ms", offsetof(struct config, keep_ms), 0, 24 * 3600 * 1000 },
	{ "relay_group", offsetof(struct config, relay_group), 1, RELAY_GROUP_MAX },
	{ "spaces", offsetof(struct config, spaces), 0, SPACES_MAX },
	{ "space_idle_ms", offsetof(struct config, space_idle_ms), 100, 24 * 3600 * 1000 },
};

static const struct number space_numbers[] = {
	{ "locks", offsetof(struct config_space, locks), 1, TABLE_ROWS_MAX },
	{ "claims", offsetof(struct config_space, claims), 1, TABLE_ROWS_MAX },
	{ "sessions", offsetof(struct config_space, sessions), 1, SESSIONS_MAX },
};

static const char *const words[] = { "cluster", "socket",   "state", "loop",         "priority",
				     "key",     "insecure", "rdma",  "default_space" };

/* ---- one reading ---- */

/* libconfuse passes no context to its callbacks. */
static struct reading {
	struct config *c;
	unsigned number_line[ARRAY_LEN(numbers)], word_line[ARRAY_LEN(words)];
	struct config_entry entry; /* the host entry being read */
	struct space_reading {     /* and the space entry */
		struct config_space entry;
		unsigned number_line[ARRAY_LEN(space_numbers)], gid_line, closed_line;
	} space;
	bool mute; /* the name server does not answer */
} *reading;

static bool contains(const char *text, const char *part)
{
	return strstr(text, part) != NULL;
}

/* Reports an error that libconfuse has found, and adds a remedy. */
static void parser_error(cfg_t *cfg, const char *format, va_list arguments)
{
	char what[256];
	const char *remedy = "correct the line; paxshmd.conf(5) describes the file";

	vsnprintf(what, sizeof(what), format, arguments);
	if (contains(what, "no such option"))
		remedy = "correct the name or remove the line; paxshmd.conf(5) lists all settings";
	else if (contains(what, "boolean value"))
		remedy = "write yes or no";
	else if (contains(what, "duplicate title"))
		remedy = "give each host one entry";
	else if (contains(what, "missing title"))
		remedy = "write host \"NAME\" { … }";
	else if (contains(what, "premature end"))
		remedy = "something before this line is incomplete: a value, a quote or a brace is missing";
	config_wrong((unsigned)cfg->line, "%s; %s", what, remedy);
}

static int once(unsigned *line, cfg_t *cfg, cfg_opt_t *opt)
{
	if (*line)
		return config_wrong((unsigned)cfg->line, "%s was set in line %u already; remove one of the two",
				    cfg_opt_name(opt), *line);
	*line = (unsigned)cfg->line;
	return 0;
}

/* Parses a number as decimal only, because libconfuse would read 010 as octal. */
static int take_number(cfg_t *cfg, cfg_opt_t *opt, const char *value, void *ret)
{
	const char *name = cfg_opt_name(opt), *digits = value + (value[0] == '-');
	unsigned line = (unsigned)cfg->line;
	size_t n = strspn(digits, "0123456789");
	long number;

	if (!n || digits[n])
		return config_wrong(line, "%s = %s is not a whole number; write it without a unit", name, value);
	if (digits[0] == '0' && n > 1)
		return config_wrong(line, "%s = %s begins with 0, which could mean an octal number; remove the 0", name,
				    value);
	errno = 0;
	number = strtol(value, NULL, 10);
	if (errno)
		return config_wrong(line, "%s = %s is out of range; write a smaller number", name, value);
	*(long *)ret = number;
	return 0;
}

/* Checks the range of a numeric setting of `table` and stores it in the structure `ret`. lines[] records where each
 * setting was given, to detect duplicates. */
static int store_number(cfg_t *cfg, cfg_opt_t *opt, const struct number *table, unsigned *lines, void *ret)
{
	unsigned i = 0;
	long value = cfg_opt_getnint(opt, 0);

	while (strcmp(table[i].name, cfg_opt_name(opt)))
		i++;
	if (once(&lines[i], cfg, opt))
		return -1;
	/* The real limit may be lower than TABLE_ROWS_MAX, so this message does not name that number. */
	if ((value < 1 || value > TABLE_ROWS_MAX) && table[i].most == TABLE_ROWS_MAX)
		return config_wrong((unsigned)cfg->line,
				    "%s = %ld is out of range; choose a number from 1 to the limit under CAPACITY in "
				    "paxshmd.conf(5)",
				    table[i].name, value);
	if (value < table[i].least || value > table[i].most)
		return config_wrong((unsigned)cfg->line, "%s = %ld is out of range; choose a number from %ld to %ld",
				    table[i].name, value, table[i].least, table[i].most);
	*(uint32_t *)((char *)ret + table[i].at) = (uint32_t)value;
	return 0;
}

static int check_number(cfg_t *cfg, cfg_opt_t *opt)
{
	return store_number(cfg, opt, numbers, reading->number_line, reading->c);
}

static int take_path(unsigned line, const char *name, const char *value, char *ret, size_t cap)
{
	if (config_needs_shell(value))
		return config_wrong(line,
				    "%s = \"%s\": ~ and $NAME are not expanded here; write the full path, or ${NAME} "
				    "in double quotes",
				    name, value);
	return config_take_text(line, name, value, ret, cap);
}

static int take_priority(const char *word, enum priority *ret)
{
	static const char *const names[] = { [PRIORITY_REALTIME] = "realtime",
					     [PRIORITY_NICE] = "nice",
					     [PRIORITY_NORMAL] = "normal" };

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (!strcasecmp(word, names[i])) {
			*ret = (enum priority)i;
			return 0;
		}
	return -EINVAL;
}

static int check_word(cfg_t *cfg, cfg_opt_t *opt)
{
	struct config *c = reading->c;
	const char *name = cfg_opt_name(opt);
	unsigned i = 0, line = (unsigned)cfg->line;

	while (strcmp(words[i], name))
		i++;
	if (once(&reading->word_line[i], cfg, opt))
		return -1;
	if (!strcmp(name, "insecure")) {
		c->insecure = cfg_opt_getnbool(opt, 0) == cfg_true;
		return 0;
	}

	const char *value = cfg_opt_getnstr(opt, 0);
	if (!strcmp(name, "cluster"))
		return config_take_name(line, name, value, c->cluster, sizeof(c->cluster));
	if (!strcmp(name, "socket"))
		return take_path(line, name, value, c->socket, sizeof(c->socket));
	if (!strcmp(name, "state"))
		return take_path(line, name, value, c->state, sizeof(c->state));
	if (!strcmp(name, "key"))
		return take_path(line, name, value, c->key_file, sizeof(c->key_file));
	if (!strcmp(name, "rdma")) {
		c->rdma = !strcasecmp(value, "no") ? RDMA_NO : RDMA_AUTO;
		return c->rdma == RDMA_AUTO && strcasecmp(value, "auto")
			       ? config_wrong(line, "rdma = \"%s\" is not known; choose auto or no", value)
			       : 0;
	}
	if (!strcmp(name, "default_space")) {
		c->default_is_user = !strcasecmp(value, "user");
		return c->default_is_user || !strcasecmp(value, "shared")
			       ? 0
			       : config_wrong(line, "default_space = \"%s\" is not known; choose shared or user",
					      value);
	}
	if (!strcmp(name, "priority")) {
		c->priority_origin = PRIORITY_GIVEN;
		if (take_priority(value, &c->priority))
			return config_wrong(line, "priority = \"%s\" is not known; choose realtime, nice or normal",
					    value);
		return 0;
	}
	if (config_engine(value, &c->engine))
		return config_wrong(line, "loop = \"%s\" is not known; choose auto, io_uring or epoll", value);
	return 0;
}

/* ---- hosts ---- */

static int check_host_id(cfg_t *cfg, cfg_opt_t *opt)
{
	reading->entry.id = cfg_opt_getnint(opt, 0);
	return once(&reading->entry.id_line, cfg, opt);
}

static int check_host_port(cfg_t *cfg, cfg_opt_t *opt)
{
	reading->entry.port = cfg_opt_getnint(opt, 0);
	return once(&reading->entry.port_line, cfg, opt);
}

static int check_host_role(cfg_t *cfg, cfg_opt_t *opt)
{
	const char *value = cfg_opt_getnstr(opt, 0);

	if (once(&reading->entry.role_line, cfg, opt))
		return -1;
	reading->entry.observers = !strcasecmp(value, "observer");
	if (!reading->entry.observers && strcasecmp(value, "voter") != 0)
		return config_wrong((unsigned)cfg->line,
				    "host \"%s\": role = \"%s\" is not known; choose voter or observer", cfg_title(cfg),
				    value);
	return 0;
}

static int check_host_address(cfg_t *cfg, cfg_opt_t *opt)
{
	reading->entry.addresses = cfg_opt_getnstr(opt, 0);
	return once(&reading->entry.address_line, cfg, opt);
}

static int check_host_end(cfg_t *cfg, cfg_opt_t *opt)
{
	struct config_entry entry = reading->entry;

	entry.names = cfg_title(cfg_opt_getnsec(opt, cfg_opt_size(opt) - 1));
	entry.line = (unsigned)cfg->line;
	reading->entry = (struct config_entry){ 0 };
	return config_add_hosts(reading->c, &entry, &reading->mute);
}

/* ---- spaces ---- */

static int check_space_number(cfg_t *cfg, cfg_opt_t *opt)
{
	return store_number(cfg, opt, space_numbers, reading->space.number_line, &reading->space.entry);
}

static int check_space_gid(cfg_t *cfg, cfg_opt_t *opt)
{
	struct config_space *entry = &reading->space.entry;
	const char *value = cfg_opt_getnstr(opt, 0);
	unsigned line = (unsigned)cfg->line;
	long gid = 0;

	if (once(&reading->space.gid_line, cfg, opt))
		return -1;
	if (strlen(value) >= sizeof(entry->group))
		return config_wrong(line, "this group's name is too long; write the number that getent group prints");
	if (!value[0] || value[strspn(value, "-0123456789")])
		return config_take_name(line, "gid", value, entry->group, sizeof(entry->group));
	if (take_number(cfg, opt, value, &gid))
		return -1;
	if (gid < 0 || gid >= SPACE_NO_ID)
		return config_wrong(line, "gid = %ld is out of range; write a group's name, or a number from 0 to %u",
				    gid, SPACE_NO_ID - 1);
	entry->gid = (uint32_t)gid;
	return 0;
}

static int check_space_closed(cfg_t *cfg, cfg_opt_t *opt)
{
	reading->space.entry.is_closed = cfg_opt_getnbool(opt, 0) == cfg_true;
	return once(&reading->space.closed_line, cfg, opt);
}

/* Adds a completed space section and removes it from the parser, which would otherwise compare each new title with
 * those of all earlier sections. */
static int check_space_end(cfg_t *cfg, cfg_opt_t *opt)
{
	int rc = config_add_space(reading->c, cfg_title(cfg_opt_getnsec(opt, 0)), reading->space.entry,
				  (unsigned)cfg->line);

	reading->space = (struct space_reading){ .entry = SPACE_DEFAULTS };
	cfg_opt_rmnsec(opt, 0);
	return rc;
}

/* ---- the key ---- */

static unsigned line_of_word(const char *name)
{
	unsigned i = 0;

	while (strcmp(words[i], name))
		i++;
	return reading->word_line[i];
}

/* Reads the key file that the setting `key` names, or else the default file if it exists. The default file belongs to
 * the machine's own agent, so another user who may not read it continues without a key. */
static int read_key(void)
{
	struct config *c = reading->c;
	char wrong[CONFIG_WHY];
	bool named = c->key_file[0];
	int rc;

	if (!strcasecmp(c->key_file, "none")) {
		c->key_file[0] = '\0';
		return 0;
	}
	if (!named)
		strcpy(c->key_file, KEY_FILE_DEFAULT);
	rc = key_file_read(c->key_file, &c->keys, wrong);
	if (!rc || (rc == -EACCES && !named && geteuid() != 0))
		return 0;
	if (rc != -ENOENT || named)
		return config_wrong(line_of_word("key"), "%s", wrong);
	c->key_file[0] = '\0';
	return 0;
}

/* ---- how settings must relate to each other ---- */

static unsigned line_of_number(const char *name)
{
	unsigned i = 0;

	while (strcmp(numbers[i].name, name))
		i++;
	return reading->number_line[i];
}

static int check_hosts(void)
{
	const struct config *c = reading->c;
	unsigned voters = 0, last_line = 0;

	if (!c->n_hosts)
		return config_wrong(0, "the configuration names no host; add host \"NAME\" { id = 1 address = "
				       "\"HOST:PORT\" } for each");
	for (unsigned i = 0; i < c->n_hosts; i++)
		if (c->hosts[i].role == HOST_VOTER) {
			voters++;
			last_line = c->hosts[i].line;
		}
	if (!voters)
		return config_wrong(0, "no host is a voter; give 1, 3, 5 or 7 hosts role = voter");
	if (voters > PAXOS_VOTERS_MAX || voters % 2 == 0)
		return config_wrong(
			last_line, "%u hosts are voters; make it 1, 3, 5 or 7, and the others role = observer", voters);
	for (unsigned i = 0; i < c->n_hosts; i++)
		if (config_check_address(c, &c->hosts[i]))
			return -1;
	return 0;
}

static int check_timings(void)
{
	const struct config *c = reading->c;
	unsigned leader = line_of_number("leader_lease_ms"), lease = line_of_number("host_lease_ms");

	if (c->leader_lease_ms < 3ull * c->heartbeat_ms)
		return config_wrong(leader ? leader : line_of_number("heartbeat_ms"),
				    "leader_lease_ms = %u is less than three heartbeats of %u ms, so a healthy leader "
				    "would be replaced; make it %u or more",
				    c->leader_lease_ms, c->heartbeat_ms, 3 * c->heartbeat_ms);
	if (c->host_lease_ms < 4ull * c->leader_lease_ms)
		return config_wrong(lease ? lease : leader,
				    "host_lease_ms = %u is less than four leader leases of %u ms, so hosts would be "
				    "suspended in every "
				    "change of leader; make it %u or more",
				    c->host_lease_ms, c->leader_lease_ms, 4 * c->leader_lease_ms);
	return 0;
}

static int check_size(void)
{
	char wrong[CONFIG_WHY];

	if (config_check_size(config_size(reading->c), wrong))
		return config_wrong(MAX(line_of_number("locks"), line_of_number("claims")), "%s", wrong);
	return 0;
}

/* Whether `machine`, with or without its domain, is the host `name`. */
static bool is_called(const char *machine, const char *name)
{
	size_t len = strlen(name);

	return !strncasecmp(machine, name, len) && (!machine[len] || machine[len] == '.');
}

/* Sets c->self to the host of that name. An exact match wins; otherwise case is ignored and, unless `whole` is set, so
 * is a domain after the name. */
static bool find_host(struct config *c, const char *name, bool whole)
{
	for (c->self = 0; c->self < c->n_hosts; c->self++)
		if (!strcmp(name, c->hosts[c->self].name))
			return true;
	for (c->self = 0; c->self < c->n_hosts; c->self++)
		if (whole ? !strcasecmp(name, c->hosts[c->self].name) : is_called(name, c->hosts[c->self].name))
			return true;
	return false;
}

static int find_self(const char *host)
{
	struct config *c = reading->c;
	char machine[256] = "", names[512] = "";
	size_t len = 0;

	if (!host)
		gethostname(machine, sizeof(machine) - 1);
	if (find_host(c, host ? host : machine, host != NULL))
		return 0;
	for (unsigned i = 0; i < c->n_hosts; i++) {
		if (len < sizeof(names) - NAME_BYTES - 8)
			len += (size_t)snprintf(names + len, sizeof(names) - len, "%s%s", len ? ", " : "",
						c->hosts[i].name);
		else if (names[len - 1] != '.')
			len += (size_t)snprintf(names + len, sizeof(names) - len, ", ...");
	}
	return config_wrong(0,
			    "there is no entry for this host, \"%s\" (the entries are: %s); add one, or name the entry "
			    "with --host NAME",
			    host ? host : machine, names);
}

/* Checks that this host's address resolves, and that it is not a loopback address while other hosts have real ones.
 * Some installers write "127.0.1.1 NAME" into /etc/hosts, and the host would listen where nobody can reach it. */
static int check_self(void)
{
	struct config *c = reading->c;
	struct config_host *self = &c->hosts[c->self];
	char address[CONFIG_ADDRESS];

	if (!self->address_len && (config_locate(self, true, &reading->mute) || config_check_address(c, self)))
		return -1;
	if (!address_is_loopback(&self->addresses[0]))
		return 0;
	for (unsigned i = 0; i < c->n_hosts; i++)
		if (c->hosts[i].address_len && !address_is_loopback(&c->hosts[i].addresses[0]))
			return config_wrong(self->line,
					    "host \"%s\": %s is %s on this machine, where host \"%s\" cannot reach it; "
					    "write its address on the "
					    "network, or remove its name from the line of that address in /etc/hosts",
					    self->name, self->address_text, config_address(self, address),
					    c->hosts[i].name);
	return 0;
}

/* Neither value is a safe default: "shared" shows each user's data to the others, and "user" would silently end the
 * exclusion between users. */
static void check_default_space(void)
{
	if (!line_of_word("default_space"))
		config_wrong(0,
			     "choose whether users share their locks, names and values: add default_space = shared, or "
			     "default_space = user. A cluster that has run without this setting needs shared");
}

/* ---- reading a file ---- */

static cfg_t *new_parser(void)
{
	static cfg_opt_t host[] = {
		CFG_INT_CB("id", 0, CFGF_NODEFAULT, take_number),
		CFG_STR("address", 0, CFGF_NODEFAULT),
		CFG_INT_CB("port", 0, CFGF_NODEFAULT, take_number),
		CFG_STR("role", 0, CFGF_NODEFAULT),
		CFG_END(),
	};
	static cfg_opt_t space[] = {
		CFG_STR("gid", 0, CFGF_NODEFAULT),
		CFG_INT_CB("locks", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("claims", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("sessions", 0, CFGF_NODEFAULT, take_number),
		CFG_BOOL("closed", cfg_false, CFGF_NODEFAULT),
		CFG_END(),
	};
	static cfg_opt_t settings[] = {
		CFG_STR("cluster", 0, CFGF_NODEFAULT),
		CFG_STR("socket", 0, CFGF_NODEFAULT),
		CFG_STR("state", 0, CFGF_NODEFAULT),
		CFG_STR("loop", 0, CFGF_NODEFAULT),
		CFG_STR("priority", 0, CFGF_NODEFAULT),
		CFG_STR("key", 0, CFGF_NODEFAULT),
		CFG_STR("rdma", 0, CFGF_NODEFAULT),
		CFG_BOOL("insecure", cfg_false, CFGF_NODEFAULT),
		CFG_INT_CB("locks", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("claims", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("sessions", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("heartbeat_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("leader_lease_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("host_lease_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("drift_ppm", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("handover_max", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("handover_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("keep_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("relay_group", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("spaces", 0, CFGF_NODEFAULT, take_number),
		CFG_INT_CB("space_idle_ms", 0, CFGF_NODEFAULT, take_number),
		CFG_STR("default_space", 0, CFGF_NODEFAULT),
		CFG_SEC("space", space, CFGF_MULTI | CFGF_TITLE),
		CFG_SEC("host", host, CFGF_MULTI | CFGF_TITLE | CFGF_NO_TITLE_DUPES),
		CFG_END(),
	};
	cfg_t *cfg = cfg_init(settings, CFGF_NONE);

	if (!cfg)
		return NULL;
	cfg_set_error_function(cfg, parser_error);
	for (unsigned i = 0; i < ARRAY_LEN(numbers); i++)
		cfg_set_validate_func(cfg, numbers[i].name, check_number);
	for (unsigned i = 0; i < ARRAY_LEN(words); i++)
		cfg_set_validate_func(cfg, words[i], check_word);
	cfg_set_validate_func(cfg, "host|id", check_host_id);
	cfg_set_validate_func(cfg, "host|address", check_host_address);
	cfg_set_validate_func(cfg, "host|port", check_host_port);
	cfg_set_validate_func(cfg, "host|role", check_host_role);
	cfg_set_validate_func(cfg, "host", check_host_end);
	cfg_set_validate_func(cfg, "space|gid", check_space_gid);
	cfg_set_validate_func(cfg, "space|locks", check_space_number);
	cfg_set_validate_func(cfg, "space|claims", check_space_number);
	cfg_set_validate_func(cfg, "space|sessions", check_space_number);
	cfg_set_validate_func(cfg, "space|closed", check_space_closed);
	cfg_set_validate_func(cfg, "space", check_space_end);
	return cfg;
}

int config_read(struct config *ret, const char *path, const char *host, char *why)
{
	struct reading now = { .c = ret, .space.entry = SPACE_DEFAULTS };
	cfg_t *cfg = NULL;
	char *text;

	if (optional_load(&libconfuse)) { /* The status is that of config_none.c, for the same reason. */
		print_error("paxshmd: --config is missing because %s\n", libconfuse.why);
		exit(EX_USAGE);
	}
	config_defaults(ret);
	snprintf(ret->file, sizeof(ret->file), "%s", path);
	why[0] = 0;
	reading = &now;
	config_errors_to(ret->file, why);
	text = config_text(path);
	if (text)
		cfg = new_parser();
	if (!cfg || cfg_parse_buf(cfg, text) != CFG_SUCCESS)
		config_wrong(0, "cannot be parsed; paxshmd.conf(5) describes the file");
	else if (!ret->cluster[0])
		config_wrong(0, "the cluster has no name; add cluster = \"NAME\"");
	else if (!read_key() && !config_check_spaces(ret, line_of_number("spaces")) && !check_hosts() &&
		 !check_timings() && !check_size() && !find_self(host) && !check_self())
		check_default_space();
	if (cfg)
		cfg_free(cfg);
	free(text);
	reading = NULL;
	config_errors_to(NULL, NULL);
	if (why[0]) {
		config_release(ret);
		return -EINVAL;
	}
	config_names_resolve(ret);
	return 0;
}
