/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/request.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxctl/common/paxctl.h"

#define VERSION "1"

static const char *const kinds[STARTER_KINDS] = {
	[STARTER_START] = "start",
	[STARTER_STAND_BY] = "stand-by",
	[STARTER_EXEC] = "exec",
};

/* ---- writing a request ---- */

struct encoder {
	char *bytes;
	size_t len; /* above PAXSHM_MESSAGE_MAX: a field did not fit */
};

static void put_string(struct encoder *w, const char *name, const char *value)
{
	if (value && w->len <= PAXSHM_MESSAGE_MAX)
		w->len += (size_t)snprintf(w->bytes + w->len, PAXSHM_MESSAGE_MAX - w->len, "%s=%s", name, value) + 1;
}

static void put_number(struct encoder *w, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, value);
	put_string(w, name, value ? text : NULL);
}

static void put_list(struct encoder *w, const char *name, char *const *list)
{
	for (; list && *list; list++)
		put_string(w, name, *list);
}

static void put_inherited(struct encoder *w, const struct inherited *inherited)
{
	put_number(w, "has_umask", inherited->has_umask);
	put_number(w, "umask", inherited->umask);
	put_number(w, "nice", inherited->nice);
	put_number(w, "stack_bytes", inherited->stack_bytes);
	put_number(w, "open_files", inherited->open_files);
}

int starter_request_encode(const struct starter_request *request, char ret[PAXSHM_MESSAGE_MAX])
{
	struct encoder w = { .bytes = ret };

	put_string(&w, "version", VERSION);
	put_string(&w, "kind", kinds[request->kind]);
	put_string(&w, "key", request->key);
	put_string(&w, "directory", request->directory);
	put_string(&w, "output", request->output);
	put_string(&w, "job", request->job);
	put_number(&w, "restart", request->restart);
	put_number(&w, "grace_ms", request->grace_ms);
	put_number(&w, "token", request->token);
	put_list(&w, "arg", request->argv);
	put_number(&w, "has_env", request->envp != NULL); /* an environment may be empty */
	put_list(&w, "env", request->envp);
	put_inherited(&w, &request->inherited);
	return w.len > PAXSHM_MESSAGE_MAX ? -E2BIG : (int)w.len;
}

/* ---- reading one ---- */

struct decoder {
	char *bytes, *end;
	int rc;
};

/* The value of the first field `name` from `at` on; NULL: there is none. */
static char *find_from(const struct decoder *r, char *at, const char *name)
{
	size_t len = strlen(name);

	for (; at < r->end; at += strlen(at) + 1)
		if (strncmp(at, name, len) == 0 && at[len] == '=')
			return at + len + 1;
	return NULL;
}

static char *get_string(const struct decoder *r, const char *name)
{
	return find_from(r, r->bytes, name);
}

static uint64_t get_number(struct decoder *r, const char *name)
{
	const char *text = get_string(r, name);
	uint64_t value = 0;

	if (text && !read_token(text, &value))
		r->rc = -EBADMSG;
	return value;
}

static char **get_list(struct decoder *r, const char *name)
{
	size_t most = (size_t)(r->end - r->bytes) / (strlen(name) + sizeof("=")), n = 0;
	char **list = calloc(most + 1, sizeof(*list));

	if (!list)
		r->rc = -ENOMEM;
	for (char *value = get_string(r, name); list && value; value = find_from(r, value + strlen(value) + 1, name))
		list[n++] = value;
	return list;
}

static enum starter_kind get_kind(const struct decoder *r)
{
	const char *text = get_string(r, "kind");
	unsigned kind = STARTER_START;

	while (kind < STARTER_KINDS && !(text && strcmp(text, kinds[kind]) == 0))
		kind++;
	return kind;
}

static bool is_complete(const struct starter_request *request)
{
	bool has_key = request->key && *request->key && strlen(request->key) <= PAXSHM_KEY_MAX;
	bool has_program = request->argv[0] && *request->argv[0];

	switch (request->kind) {
	case STARTER_START: return has_key && has_program;
	case STARTER_STAND_BY: return has_key && has_program && request->token && request->restart;
	case STARTER_EXEC: return has_program;
	default: return true;
	}
}

int starter_request_decode(char *bytes, size_t len, struct starter_request *ret)
{
	struct decoder r = { .bytes = bytes, .end = bytes + len };

	*ret = (struct starter_request){ 0 };
	if (!len || bytes[len - 1] || strncmp(bytes, "version=", strlen("version=")) != 0)
		return -EBADMSG;
	ret->kind = get_kind(&r);
	if (strcmp(bytes, "version=" VERSION) != 0 || ret->kind == STARTER_KINDS)
		return -EPROTONOSUPPORT;
	ret->key = get_string(&r, "key");
	ret->directory = get_string(&r, "directory");
	ret->output = get_string(&r, "output");
	ret->job = get_string(&r, "job");
	ret->restart = get_number(&r, "restart");
	ret->grace_ms = get_number(&r, "grace_ms");
	ret->token = get_number(&r, "token");
	ret->argv = get_list(&r, "arg");
	ret->envp = get_number(&r, "has_env") ? get_list(&r, "env") : NULL;
	ret->inherited = (struct inherited){
		.has_umask = get_number(&r, "has_umask"),
		.umask = get_number(&r, "umask"),
		.nice = get_number(&r, "nice"),
		.stack_bytes = get_number(&r, "stack_bytes"),
		.open_files = get_number(&r, "open_files"),
	};
	return r.rc ? r.rc : is_complete(ret) ? 0 : -EBADMSG;
}

/* ---- replies: the result in decimal, a newline, and the bytes ---- */

size_t starter_reply_encode(const struct starter_reply *reply, char ret[PAXSHM_MESSAGE_MAX])
{
	size_t head = (size_t)sprintf(ret, "%d\n", reply->rc);

	ASSERT(reply->len <= STARTER_REPLY_MAX);
	memcpy(ret + head, reply->bytes, reply->len);
	return head + reply->len;
}

int starter_reply_decode(const char *bytes, size_t len, struct starter_reply *ret)
{
	const char *newline = memchr(bytes, '\n', MIN(len, sizeof("-4095")));
	char *end;

	if (!newline || (*bytes != '-' && (*bytes < '0' || *bytes > '9')))
		return -EBADMSG;
	long rc = strtol(bytes, &end, 10);
	size_t rest = len - (size_t)(newline + 1 - bytes);

	if (end != newline || rest > STARTER_REPLY_MAX)
		return -EBADMSG;
	ret->rc = (int)rc;
	ret->len = rest;
	memcpy(ret->bytes, newline + 1, rest);
	ret->bytes[rest] = '\0';
	return 0;
}

int starter_reply_fail(struct starter_reply *reply, int rc, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(reply->bytes, sizeof(reply->bytes), format, args);
	va_end(args);
	reply->len = strlen(reply->bytes);
	reply->rc = rc;
	return rc;
}
