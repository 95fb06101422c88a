/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/each/each_list.h"

#include <errno.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"
#include "lib/file/path.h"
#include "lib/file/place.h"
#include "lib/each/each_field.h"
#include "lib/open/open.h"
#include "shm/sys.h"

static uint64_t hash_text(uint64_t seed, const char *text)
{
	return hash_bytes(seed, text, strlen(text));
}

/* ---- items and outputs ---- */

const char *each_list_item(const struct each_list *list, uint32_t piece)
{
	return list->options.items[list->indexes[piece]];
}

/* Returns the whole length, which may be more than fits. */
static size_t spell_output(const struct each_list *list, uint32_t piece, char ret[PATH_MAX])
{
	if (list->options.outputs)
		return (size_t)snprintf(ret, PATH_MAX, "%s", list->options.outputs[list->indexes[piece]]);
	return each_field_fill(list->options.output, each_list_item(list, piece), piece + 1, ret, PATH_MAX);
}

const char *each_list_output(const struct each_list *list, uint32_t piece, char ret[PATH_MAX])
{
	spell_output(list, piece, ret);
	return ret;
}

/* Returns how many bytes of an output the file system must resolve. A ".." that follows a symbolic link needs that.
 * The pattern's fixed directory is included, so that workers which spell it differently still agree. */
static size_t head_length(const struct each_list *list, const char *output)
{
	size_t len = list->fixed_len;

	for (const char *dots = output; (dots = strstr(dots, "../")); dots++)
		if (dots == output || dots[-1] == '/')
			len = MAX(len, (size_t)(dots - output) + strlen("../"));
	return len;
}

/* Sets list->resolved_head, without a final slash. Successive outputs mostly have the same head. */
static int resolve_head(struct each_list *list, const char *output, size_t len)
{
	char absolute[2 * PATH_MAX];

	if (*output == '/')
		len = MAX(len, 1);
	if (list->has_head && strlen(list->head) == len && memcmp(list->head, output, len) == 0)
		return 0;
	list->has_head = false;
	snprintf(absolute, sizeof(absolute), "%s/%.*s", *output == '/' ? "" : list->cwd, (int)len, output);
	int rc = path_resolve(absolute, list->resolved_head);

	if (rc < 0)
		return rc;
	if (strcmp(list->resolved_head, "/") == 0)
		*list->resolved_head = '\0';
	snprintf(list->head, sizeof(list->head), "%.*s", (int)len, output);
	list->has_head = true;
	return 0;
}

/* Appends the components of `rest`, except for ".". */
static int append_components(char path[PATH_MAX], const char *rest)
{
	size_t len = strlen(path);

	for (rest += strspn(rest, "/"); *rest; rest += strspn(rest, "/")) {
		size_t n = strcspn(rest, "/");

		if (len + 1 + n >= PATH_MAX)
			return -ENAMETOOLONG;
		if (n > 1 || *rest != '.') {
			path[len] = '/';
			memcpy(path + len + 1, rest, n);
			len += 1 + n;
			path[len] = '\0';
		}
		rest += n;
	}
	return 0;
}

static int make_path(struct each_list *list, const char *output, char ret[PATH_MAX])
{
	size_t head_len = head_length(list, output);
	int rc = resolve_head(list, output, head_len);

	if (rc < 0)
		return rc;
	memcpy(ret, list->resolved_head, strlen(list->resolved_head) + 1);
	return append_components(ret, output + head_len);
}

/* If the head can no longer be resolved, the path is left as it was spelt, and its user meets the error. */
const char *each_list_path(struct each_list *list, uint32_t piece, char ret[PATH_MAX])
{
	char output[PATH_MAX];

	if (make_path(list, each_list_output(list, piece, output), ret) < 0) {
		snprintf(ret, PATH_MAX, "%s", *output == '/' ? "" : list->cwd);
		(void)append_components(ret, output);
	}
	return ret;
}

/* Returns the piece with this path, or NO_PIECE and the hash under which to add it. If two paths have the same hash,
 * the second one takes the next number. */
static uint32_t search_path(struct each_list *list, const char *path, uint64_t *ret_hash)
{
	char other[PATH_MAX];

	for (*ret_hash = hash_text(0, path);; ++*ret_hash) {
		uint32_t piece = each_list_find_hash(list, *ret_hash);

		if (piece == NO_PIECE || strcmp(each_list_path(list, piece, other), path) == 0)
			return piece;
	}
}

uint32_t each_list_find(struct each_list *list, const char *path)
{
	return search_path(list, path, &(uint64_t){});
}

uint64_t each_list_hash(struct each_list *list, uint32_t piece)
{
	char path[PATH_MAX];
	uint64_t hash;

	(void)search_path(list, each_list_path(list, piece, path), &hash);
	return hash;
}

uint32_t each_list_find_hash(const struct each_list *list, uint64_t hash)
{
	uint32_t number = each_map_get(&list->by_path, hash);

	return number ? number - 1 : NO_PIECE;
}

/* ---- inputs and stamps ---- */

/* Returns whether the item is a part of a piece's stamp. It is if the output is named by the item's number, because an
 * edited list gives that number to another item, whose piece must then not count as done. */
static bool stamps_item(const struct each_list *list)
{
	return list->options.output && strstr(list->options.output, each_field_text(FIELD_NUMBER));
}

bool each_list_has_stamps(const struct each_list *list)
{
	return list->options.n_inputs || list->options.stamp || stamps_item(list);
}

bool each_list_only_restamps(const struct each_list *list)
{
	return list->mode == ONCE_ACCEPT && (list->options.n_inputs || list->options.stamp);
}

/* Unless `true` restamps, it is a command like any other, and so cannot pass an existing output off as its own. */
static enum once_mode mode_of_pieces(const struct each_list *list)
{
	if (list->mode == ONCE_ACCEPT && !each_list_only_restamps(list))
		return ONCE_AFRESH;
	return list->mode;
}

static char *make_input(const struct each_list *list, const char *pattern, uint32_t piece)
{
	char *input = each_field_fill_new(pattern, each_list_item(list, piece), piece + 1), *absolute;

	if (!input || *input == '/' || !*input)
		return input;
	int len = asprintf(&absolute, "%s/%s", list->cwd, input);

	free(input);
	return len < 0 ? nullptr : absolute;
}

static int make_stamp(const struct each_list *list, uint32_t piece, char **ret)
{
	const char *text = list->options.stamp;
	char *stamp;
	int len;

	if (stamps_item(list))
		len = asprintf(&stamp, "%s\nitem=%s", text ? text : "", each_list_item(list, piece));
	else if (text)
		len = asprintf(&stamp, "%s", text);
	else
		return 0;
	if (len < 0)
		return -ENOMEM;
	*ret = stamp;
	return 0;
}

int each_list_new_once(struct each_list *list, uint32_t piece, paxshm_once **ret_once)
{
	struct paxshm_inputs from = PAXSHM_INIT(from);
	char path[PATH_MAX], *stamp = nullptr;
	char **inputs = (char **)calloc((size_t)list->options.n_inputs + 1, sizeof(*inputs));
	int rc = inputs ? make_stamp(list, piece, &stamp) : -ENOMEM;

	for (; rc == 0 && from.n_paths < list->options.n_inputs; from.n_paths++) {
		inputs[from.n_paths] = make_input(list, list->options.inputs[from.n_paths], piece);
		if (!inputs[from.n_paths])
			rc = -ENOMEM;
	}
	from.paths = (const char *const *)inputs;
	from.stamp = stamp;
	if (rc == 0)
		rc = paxshm_once_new(each_list_path(list, piece, path), &from, mode_of_pieces(list), ret_once);
	for (uint32_t i = 0; i < from.n_paths; i++)
		free(inputs[i]);
	free((void *)inputs);
	free(stamp);
	return rc;
}

/* ---- building the list ---- */

static bool is_duplicate(const struct paxshm_each_options *o, size_t a, size_t b)
{
	return strcmp(o->items[a], o->items[b]) == 0 && (!o->outputs || strcmp(o->outputs[a], o->outputs[b]) == 0);
}

static int drop_duplicates(struct each_list *list)
{
	const struct paxshm_each_options *o = &list->options;
	struct each_map seen = {};
	int rc = each_map_reserve(&seen, o->n_items);

	for (uint32_t i = 0; rc == 0 && i < o->n_items; i++) {
		uint64_t hash = hash_text(o->outputs ? hash_text(0, o->outputs[i]) : 0, o->items[i]);
		uint32_t number = each_map_get(&seen, hash);

		while (number && !is_duplicate(o, number - 1, i)) /* Another item has the same hash. */
			number = each_map_get(&seen, ++hash);
		if (!number) {
			list->indexes[list->n_pieces++] = i;
			rc = each_map_set(&seen, hash, i + 1);
		}
	}
	each_map_release(&seen);
	return rc;
}

static size_t count_parent_components(const char *path)
{
	size_t n = 0;

	for (const char *dots = path; (dots = strstr(dots, "../")); dots++)
		n += dots == path || dots[-1] == '/';
	return n;
}

/* Returns whether a field has added a ".." to a pattern that begins with a fixed directory. */
static bool may_leave_directory(const struct each_list *list, const char *output)
{
	return list->fixed_len && count_parent_components(output) > count_parent_components(list->options.output);
}

static int add_output(struct each_list *list, uint32_t piece)
{
	const char *item = each_list_item(list, piece);
	char output[PATH_MAX], path[PATH_MAX];
	bool fits = spell_output(list, piece, output) < PATH_MAX;
	int rc = fits ? make_path(list, output, path) : -ENAMETOOLONG;
	const char *name = basename(output);
	uint64_t hash;

	if (rc == 0 && strlen(name) > NAME_MAX)
		rc = -ENAMETOOLONG;
	if (rc < 0)
		return open_refuse(rc, "the output of the item \"%.100s\" cannot be %.100s: %s", item, output,
				   sys_strerror(-rc));
	if (!*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return open_refuse(-EINVAL,
				   "the output of the item \"%.100s\" is \"%.100s\", but must end with a name, not "
				   "with a slash, \".\" or \"..\"",
				   item, output);
	if (may_leave_directory(list, output))
		return open_refuse(
			-EINVAL,
			"the item \"%.100s\" puts \"..\" into its output, %.100s, which could replace a file "
			"elsewhere; use {/}, which is the item without its directory",
			item, output);
	uint32_t other = search_path(list, path, &hash);

	if (other != NO_PIECE)
		return open_refuse(-EINVAL,
				   "the items \"%.100s\" and \"%.100s\" have the same output, %.100s; give each its "
				   "own, with a field such as {} or {#}",
				   each_list_item(list, other), item, output);
	list->id = hash_mix(list->id ^ hash);
	return each_map_set(&list->by_path, hash, piece + 1);
}

static void cut_last_component(char *path)
{
	*strrchr(path, '/') = '\0';
}

/* Returns whether a path is `directory` or lies below it. The root is "". */
static bool is_within(const char *path, const char *directory)
{
	size_t len = strlen(directory);

	return strncmp(path, directory, len) == 0 && (path[len] == '/' || !path[len]);
}

/* Also sets `top` to the deepest directory that contains all outputs. */
static int refuse_nested_outputs(struct each_list *list)
{
	char path[PATH_MAX], checked[PATH_MAX] = "";

	for (uint32_t piece = 0; piece < list->n_pieces; piece++) {
		each_list_path(list, piece, path);
		cut_last_component(path);
		if (piece == 0)
			memcpy(list->top, path, strlen(path) + 1);
		if (strcmp(path, checked) == 0 && *path)
			continue;
		memcpy(checked, path, strlen(path) + 1);
		while (!is_within(path, list->top))
			cut_last_component(list->top);
		for (; *path; cut_last_component(path)) {
			uint32_t outer = each_list_find(list, path);

			if (outer != NO_PIECE)
				return open_refuse(-EINVAL,
						   "the output of the item \"%.100s\" would lie inside that of "
						   "\"%.100s\"; remove one of them, or add a suffix to the output",
						   each_list_item(list, piece), each_list_item(list, outer));
		}
	}
	return 0;
}

/* Returns whether this user can write the directory, or else create it. */
static bool is_usable(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", directory);
	for (; *path; cut_last_component(path)) {
		if (access(path, W_OK | X_OK) == 0)
			return true;
		if (errno != ENOENT)
			return false;
	}
	return false;
}

/* The pattern's fixed directory comes first, because it stays the same when the list is edited. */
static void choose_top(struct each_list *list)
{
	const char *pattern = list->options.output;
	bool has_fixed = pattern && resolve_head(list, pattern, list->fixed_len) == 0;

	if (has_fixed && is_within(list->top, list->resolved_head) && is_usable(list->resolved_head)) {
		memcpy(list->top, list->resolved_head, sizeof(list->top));
	} else if (!is_usable(list->top)) {
		each_list_path(list, 0, list->top);
		cut_last_component(list->top);
	}
}

static size_t fixed_length(const char *pattern)
{
	const char *field = each_field_find(pattern);
	size_t len_before_field = field ? (size_t)(field - pattern) : strlen(pattern);
	const char *slash = memrchr(pattern, '/', len_before_field);

	return slash ? (size_t)(slash + 1 - pattern) : 0;
}

static bool has_all(const char *const *texts, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!texts || !texts[i])
			return false;
	return true;
}

static int check_options(const struct paxshm_each_options *o)
{
	if (o->n_items > PAXSHM_EACH_MAX)
		return open_refuse(-E2BIG, "a list may have at most %u items; split it", PAXSHM_EACH_MAX);
	if ((o->output && o->outputs) || (!o->output && !o->outputs && o->n_items))
		return open_refuse(-EINVAL, "give either a pattern for the outputs, or one output for each item");
	if (!has_all(o->items, o->n_items) || !has_all(o->inputs, o->n_inputs) ||
	    (o->outputs && !has_all(o->outputs, o->n_items)))
		return open_refuse(-EINVAL, "an item, an output or an input is NULL");
	if (o->stamp && !*o->stamp)
		return open_refuse(-EINVAL, "the text of the stamp is empty. Is a variable not set?");
	return 0;
}

/* Workers share a plan only if they have the same user, inputs and stamp. With other inputs they would disagree about
 * which pieces are done, and each user has separate notes. */
static void add_sources_to_id(struct each_list *list)
{
	const struct paxshm_each_options *o = &list->options;

	list->id = hash_mix(list->id ^ geteuid());
	if (o->stamp)
		list->id = hash_text(list->id, o->stamp);
	for (size_t i = 0; i < o->n_inputs; i++)
		list->id = hash_text(hash_text(list->id, *o->inputs[i] == '/' ? "" : list->cwd), o->inputs[i]);
	for (uint32_t piece = 0; each_list_has_stamps(list) && piece < list->n_pieces; piece++)
		list->id = hash_text(list->id, each_list_item(list, piece));
}

/* On another host, the same paths on a local disk are other files. */
static void add_host_to_id(struct each_list *list)
{
	char resolved[PATH_MAX], boot[64] = "";

	if (path_resolve(*list->top ? list->top : "/", resolved) == 0 && place_find_mount(resolved).kind == MOUNT_LOCAL)
		(void)small_file_read("/proc/sys/kernel/random/boot_id", boot, sizeof(boot));
	list->id = hash_text(list->id, boot);
}

int each_list_init(struct each_list *list, const struct paxshm_each_options *options, enum once_mode mode)
{
	int rc = check_options(options);

	if (rc < 0)
		return rc;
	list->options = *options;
	list->mode = mode;
	if (!getcwd(list->cwd, sizeof(list->cwd)))
		return open_refuse(-errno, "the working directory: %s", sys_strerror(errno));
	if (options->output)
		list->fixed_len = fixed_length(options->output);
	list->indexes = calloc(options->n_items + 1, sizeof(*list->indexes));
	if (!list->indexes || drop_duplicates(list) < 0 || each_map_reserve(&list->by_path, list->n_pieces) < 0)
		return open_refuse(-ENOMEM, "out of memory");
	for (uint32_t piece = 0; rc == 0 && piece < list->n_pieces; piece++)
		rc = add_output(list, piece);
	if (rc < 0 || !list->n_pieces)
		return rc;
	rc = refuse_nested_outputs(list);
	if (rc < 0)
		return rc;
	choose_top(list);
	add_sources_to_id(list);
	add_host_to_id(list);
	return 0;
}

void each_list_release(struct each_list *list)
{
	free(list->indexes);
	each_map_release(&list->by_path);
}
