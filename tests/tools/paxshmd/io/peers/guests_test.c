/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a well-formed but meaningless frame of a guest gets no answer and renames no host. */
#include "tools/paxshmd/io/peers/guests.h"

#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/io/peers/guest_frame.h"
#include "tools/paxshmd/io/reactor_internal.h"

#define LISTED 1u
#define GUEST 5u

static struct config config = { .is_open = 1 };
static struct reactor reactor = { .config = &config };
static unsigned char frame[GUEST_FRAME_MAX];

static void set_up(void)
{
	ready(1, 64);
	reactor.tables = hosts[1].memory.tables;
	tables_host(reactor.tables, LISTED)->role = HOST_VOTER;
}

TestSuite(guests, .init = set_up);

/* Delivers a guest's frame without its last `cut` bytes. */
static void receive(struct guest_frame m, size_t cut)
{
	guests_take_frame(&reactor, &(struct link_event){
					    .host = GUEST, .frame = frame, .len = guest_frame_put(frame, &m) - cut });
}

static bool answers(struct guest_frame m, size_t cut)
{
	unsigned char answer[LINK_QUERY_MAX];

	return guests_answer(&reactor, frame, guest_frame_put(frame, &m) - cut, answer);
}

static unsigned count_named(const char *name)
{
	unsigned n = 0;

	for (uint16_t host = 0; host < HOSTS_MAX; host++)
		n += !strcmp(tables_host(reactor.tables, host)->name, name);
	return n;
}

Test(guests, only_a_whole_query_with_a_name_is_answered)
{
	reactor.tables->leader = 0; /* without a leader, a valid query gets a short refusal */
	cr_expect(answers((struct guest_frame){ .kind = MSG_ID_WANTED, .name = "n" }, 0));
	cr_expect_not(answers((struct guest_frame){ .kind = MSG_ID_WANTED, .name = "n" }, 1));
	cr_expect_not(answers((struct guest_frame){ .kind = MSG_ID_WANTED }, 0));
	for (unsigned kind = MSG_ID; kind <= MSG_ID_RETURNED; kind++)
		cr_expect_not(answers((struct guest_frame){ .kind = kind, .name = "n" }, 0));
}

Test(guests, only_a_guest_gets_a_name)
{
	static const uint16_t others[] = { 0, LISTED, HOSTS_MAX, UINT16_MAX };

	for (size_t i = 0; i < ARRAY_LEN(others); i++)
		receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = others[i], .name = "n" }, 0);
	receive((struct guest_frame){ .kind = MSG_ID, .host = GUEST, .name = "n" }, 0);
	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST, .name = "n" }, 1);
	cr_expect_eq(count_named("n"), 0);

	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST, .name = "n" }, 0);
	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST }, 0);
	cr_expect_str_eq(tables_host(reactor.tables, GUEST)->name, "n");
}

Test(guests, a_label_without_a_name_is_shown_and_leaves_the_name_alone)
{
	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST, .name = "n" }, 0);
	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST, .label.text = "job 88 on n" }, 0);
	cr_expect_str_eq(tables_host(reactor.tables, GUEST)->name, "n");
	cr_expect_str_eq(tables_host(&tables_names(reactor.tables)->table, GUEST)->name, "job 88 on n");
}

Test(guests, a_cluster_without_guests_takes_none_of_their_frames)
{
	config.is_open = 0;
	receive((struct guest_frame){ .kind = MSG_HOST_NAME, .host = GUEST, .name = "n" }, 0);
	cr_expect_eq(count_named("n"), 0);
}
