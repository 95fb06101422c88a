/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs_device: the device, its completions and its bell.
 *
 * One queue of completions and one channel serve all pairs. The channel signals once per arming, and not for earlier
 * completions, so the queue is polled once more after arming. Sends complete in a separate queue, which is armed only
 * when a pair has no room left. Otherwise each message would wake the agent twice.
 */
#include "net/rdma/verbs_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "lib/base/base.h"

/* ---- the device ---- */

/*
 * Returns true if this user may not open the device file. libibverbs would wait five seconds for udev before it fails.
 */
static bool is_forbidden(const struct ibv_device *device)
{
	char path[sizeof("/dev/infiniband/") + sizeof(device->dev_name)];

	snprintf(path, sizeof(path), "/dev/infiniband/%s", device->dev_name);
	return faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) && errno != ENOENT;
}

static struct ibv_context *find_device(const union address *own, struct ipoib *known, const char **ret_why)
{
	int n = 0;
	struct ibv_device **list = VERBS(ibv_get_device_list)(&n);
	struct ibv_context *found = NULL;
	struct verbs_port port;
	bool opened = false;

	for (int i = 0; list && i < n && !found; i++) {
		struct ibv_context *device = is_forbidden(list[i]) ? NULL : VERBS(ibv_open_device)(list[i]);

		opened |= device != NULL;
		if (device && verbs_port_find(device, own, known, &port) == 0)
			found = device;
		else if (device)
			VERBS(ibv_close_device)(device);
	}
	if (list)
		VERBS(ibv_free_device_list)(list);
	*ret_why = !n        ? "libibverbs finds no device: is its provider installed, and may this user open "
			       "/dev/infiniband/uverbs*?"
		   : !opened ? "the device cannot be opened: may this user read and write /dev/infiniband/uverbs*?"
			     : "no device has the address of this link (RoCE v2, or IP over InfiniBand on a port that "
			       "has a LID)";
	return found;
}

static bool does_not_block(int fd)
{
	int flags = fcntl(fd, F_GETFL);

	return flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0;
}

static bool begin(struct verbs *v, unsigned pairs)
{
	int completions = (int)(pairs * VERBS_SLOTS);

	v->pd = VERBS(ibv_alloc_pd)(v->device);
	v->channel = VERBS(ibv_create_comp_channel)(v->device);
	if (!v->pd || !v->channel || !does_not_block(v->channel->fd) || !does_not_block(v->device->async_fd))
		return false;
	v->received = VERBS(ibv_create_cq)(v->device, completions, NULL, v->channel, 0);
	v->sent = VERBS(ibv_create_cq)(v->device, completions, NULL, v->channel, 0);
	v->pairs = calloc(pairs, sizeof(struct verbs_pair *));
	v->n_pairs = pairs;
	return v->received && v->sent && v->pairs;
}

int verbs_open(struct verbs **ret, const union address *own, unsigned pairs, const char **ret_why)
{
	struct verbs *v;

	if (!verbs_mock && optional_load(&libibverbs)) {
		*ret_why = libibverbs.why;
		return -ENOENT;
	}
	/* The agent forks. Before Linux 5.9 it would then write to copies of the pages that the device uses. */
	if (VERBS(ibv_fork_init)()) {
		*ret_why = "libibverbs cannot protect its memory from fork(2): see ibv_fork_init(3)";
		return -ENOSYS;
	}
	v = calloc(1, sizeof(*v));
	if (!v) {
		*ret_why = "out of memory";
		return -ENOMEM;
	}
	v->device = find_device(own, &v->ipoib, ret_why);
	if (!v->device) {
		free(v);
		return -ENODEV;
	}
	if (!begin(v, pairs)) {
		*ret_why = "the device cannot allocate its queues: raise the limit of locked memory (LimitMEMLOCK=, "
			   "ulimit -l)";
		verbs_close(v);
		return -ENOMEM;
	}
	*ret = v;
	return 0;
}

void verbs_close(struct verbs *v)
{
	if (!v)
		return;
	for (unsigned i = 0; v->pairs && i < v->n_pairs; i++)
		ASSERT(!v->pairs[i]);
	free(v->pairs);
	if (v->received)
		VERBS(ibv_destroy_cq)(v->received);
	if (v->sent)
		VERBS(ibv_destroy_cq)(v->sent);
	if (v->channel)
		VERBS(ibv_destroy_comp_channel)(v->channel);
	if (v->pd)
		VERBS(ibv_dealloc_pd)(v->pd);
	VERBS(ibv_close_device)(v->device);
	free(v);
}

/* ---- the bell ---- */

void verbs_event_fds(const struct verbs *v, int ret_fds[2])
{
	ret_fds[0] = v->channel->fd;
	ret_fds[1] = v->device->async_fd;
}

static void all_failed(struct verbs *v, const char *why)
{
	for (unsigned i = 0; i < v->n_pairs; i++)
		if (v->pairs[i])
			pair_failed(v->pairs[i], why);
}

void verbs_check(struct verbs *v)
{
	if (access(v->device->device->dev_path, F_OK) && errno == ENOENT)
		all_failed(v, "the device was removed");
}

/* Handles the device's asynchronous events. A pulled cable thus fails its pairs at once, instead of after a stall. */
void verbs_on_async_event(struct verbs *v)
{
	struct ibv_async_event event;

	while (!v->gone && VERBS(ibv_get_async_event)(v->device, &event) == 0) {
		for (unsigned i = 0; i < v->n_pairs; i++) {
			struct verbs_pair *p = v->pairs[i];

			if (p && event.event_type == IBV_EVENT_PORT_ERR && event.element.port_num == p->port.number)
				pair_failed(p, "the device's port is down");
		}
		v->gone = event.event_type == IBV_EVENT_DEVICE_FATAL;
		if (v->gone)
			all_failed(v, "the device is gone");
		VERBS(ibv_ack_async_event)(&event);
	}
}

static bool read_event(struct verbs *v)
{
	struct ibv_cq *which;
	void *context;

	v->rings = false;
	if (VERBS(ibv_get_cq_event)(v->channel, &which, &context))
		return false;
	*(which == v->received ? &v->armed : &v->sent_armed) = false;
	/* Every event must be acknowledged, or destroying its queue would block for ever. */
	VERBS(ibv_ack_cq_events)(which, 1);
	return true;
}

/*
 * Reads the channel's events. Each armed queue signals only once, so reading stops when none is armed, which saves a
 * system call. If only the receive queue was armed, even its event is left for verbs_get_cq_event().
 */
void verbs_on_cq_event(struct verbs *v)
{
	v->rings = !v->sent_armed;
	while (!v->rings && (v->armed || v->sent_armed) && read_event(v))
		;
}

void verbs_get_cq_event(struct verbs *v)
{
	if (v->rings)
		read_event(v);
}

bool verbs_poll_cq(struct verbs *v)
{
	if (v->told)
		pair_receive(v->told, v->told_slot);
	v->told = NULL;
	if (v->next == v->n_found) {
		v->next = 0;
		v->n_found = ibv_poll_cq(v->received, ARRAY_LEN(v->found), v->found);
		v->n_found = MAX(v->n_found, 0);
	}
	return v->next < v->n_found;
}

bool verbs_arm(struct verbs *v)
{
	verbs_get_cq_event(v);
	/* The queue is armed for all completions, not only solicited ones, because rxe would then not signal errors. */
	if (!v->armed)
		v->armed = ibv_req_notify_cq(v->received, 0) == 0;
	return !verbs_poll_cq(v);
}

/* ---- what has come ---- */

bool verbs_failed(struct verbs *v)
{
	bool failed = v->failed;

	v->failed = false;
	return failed;
}

bool verbs_next(struct verbs *v, struct verbs_message *ret)
{
	if (v->told)
		pair_receive(v->told, v->told_slot);
	v->told = NULL;
	while (v->next < v->n_found) {
		const struct ibv_wc *wc = &v->found[v->next++];
		struct verbs_pair *p = verbs_pair_of(v, wc->wr_id);

		if (!p)
			continue;
		if (wc->status != IBV_WC_SUCCESS) {
			verbs_reap(v); /* A failed send explains more than the receives that are flushed after it. */
			pair_failed(p, VERBS(ibv_wc_status_str)(wc->status));
			continue;
		}
		v->told = p;
		v->told_slot = wc->wr_id & 0xffff;
		p->received += wc->byte_len;
		*ret = (struct verbs_message){ .pair = p,
					       .bytes = p->slots + (size_t)v->told_slot * VERBS_MESSAGE,
					       .len = wc->byte_len };
		return true;
	}
	return false;
}
