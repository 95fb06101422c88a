/* SPDX-License-Identifier: Apache-2.0 */
/* voters: which hosts vote, how they bootstrap a cluster, and how it goes on when they lose their state. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_VOTERS_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_VOTERS_H

#include "net/paxos/paxos.h"
#include "shm/state/command.h"
#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/agent/replication/voters/token_limit.h"

/* ---- grants_paused.c: this host grants no locks for a while ---- */

void grants_paused_set(struct agent *a, enum grants_paused how);
void grants_paused_tick(struct agent *a); /* before leases_tick() */

/* ---- desired_voters.c: which hosts shall be voters ---- */

struct desired_voters {
	struct desired_voters_list {
		uint16_t voters[PAXOS_VOTERS_MAX]; /* in rising order */
		uint8_t n;                         /* 0: not told yet */
	} *of;                                     /* [host] */
	uint64_t at_ns, tell_ns, log_ns;           /* when to look, to tell the others and to log again */
	uint16_t waits_for, leader_waits_for; /* the host that delays the change (0: none), by us and the leader … */
	uint8_t why, leader_why;              /* … and the reason by each: enum voters_wait */
};

void receive_desired_voters(struct agent *a, uint16_t from, struct reader *r);
bool desired_voters_has_self(const struct agent *a); /* the configuration lists this host as a voter */
void desired_voters_link_changed(struct agent *a, uint16_t host);
void desired_voters_tick(struct agent *a);
/* Whether all configurations ask for the same new list. Only the leader, which hears all hosts, can rely on it. */
bool desired_voters_agreed(const struct agent *a, uint16_t ret[PAXOS_VOTERS_MAX], unsigned *ret_n);

/* ---- vote.c: this host starts or stops voting ---- */

struct vote {
	/* The leader has returned the vote in given_ballot; it is valid once given_slot is applied. Slot 0: not
	 * returned. */
	uint64_t given_ballot, given_slot;
};

void vote_take(struct agent *a, uint64_t ballot);       /* starts voting, in this ballot and higher ones; steps Paxos */
void vote_renounce(struct agent *a, const char *why);   /* steps Paxos */
void vote_era_has_begun(struct agent *a, uint32_t era); /* another host votes in that era, or has its tables */
void vote_announce(struct agent *a);                    /* tells other hosts and programs whether this host votes */
void vote_returned(struct agent *a, uint64_t ballot, uint64_t slot);
void vote_forget_returned(struct agent *a); /* discards a vote that was returned and is not in use yet */

/* ---- rejoin.c: how a voter that lost its state gets its vote back ---- */

struct rejoin {
	/* For each index in the voter list: the nonce of that host's state if it is linked and has no vote; else 0. */
	uint64_t learns[PAXOS_VOTERS_MAX];

	/* On the leader: the host that wants its vote back, and the voters that count none of its former votes. */
	uint16_t host;
	uint64_t nonce, ballot;
	uint32_t clear, voting; /* bits by index in the voter list; `voting`: those in `clear` that have a vote */

	uint64_t ask_ns; /* without a vote: when to ask for it */
};

void rejoin_link(struct agent *a, uint16_t host, const struct wire_hello *hello); /* NULL: the link is down */
void receive_vote_wanted(struct agent *a, uint16_t from, struct reader *r);
void receive_vote_clear(struct agent *a, uint16_t from, struct reader *r);
void receive_vote_cleared(struct agent *a, uint16_t from, struct reader *r);
void receive_vote_given(struct agent *a, struct reader *r);
void rejoin_voters_changed(struct agent *a); /* before Paxos has the new list */
bool rejoin_tick(struct agent *a);           /* true: this host votes again, and Paxos was stepped */
uint64_t rejoin_wake_at(const struct agent *a);

/* ---- era.c: how the cluster goes on when a majority of its voters has lost its state ---- */

#define ERA_BALLOT_SHIFT 40u /* a ballot is era 24 | election 24 | host 16 */
#define UNKNOWN_VOTER \
	"it votes with an agent state that this cluster does not know. If it was started with --bootstrap while the " \
	"cluster was running, restart it without that option"

static inline uint32_t era_of(uint64_t ballot)
{
	return (uint32_t)(ballot >> ERA_BALLOT_SHIFT);
}

enum era_state : uint8_t {
	ERA_UNKNOWN, /* not linked, or it has sent no ERA yet */
	ERA_BLANK,   /* has no vote, and no era file that says in which era it had one */
	ERA_FORGOT,  /* has no vote, and may have had one up to this era */
	ERA_READY,   /* will vote in this era when a majority is ready */
	ERA_VOTES,   /* in this era */
};

struct era_voter {
	enum era_state state;
	bool is_unknown; /* it votes, and the tables of this host know another state of it */
	uint32_t era;
};

struct eras {
	struct era_voter voters[PAXOS_VOTERS_MAX]; /* [place in the list of voters] */
	uint32_t next; /* the era for which this host is ready, or will be once the era file says so; 0: none */
	uint64_t silent_ns, looked_ns; /* since when too few connected voters can vote; when that was last checked */
	uint64_t say_ns;               /* when to send the next ERA frame */

	/* the era file */
	uint32_t wanted;
	bool write;                       /* the file has to be written */
	uint64_t writing;                 /* the era that is being written, plus 1; 0: no write is under way */
	uint64_t write_ns, pause_ns;      /* when to try again, after an error */
	struct voter_list voters_written; /* the list of voters in the last write */
};

/* Returns false if the link must not be used, because the host votes with an agent state that the cluster lacks. */
bool era_link(struct agent *a, uint16_t host, bool up, bool is_unknown);
void receive_era(struct agent *a, uint16_t from, struct reader *r);
void era_recorded(struct agent *a, uint32_t era, uint64_t history, int error);
bool era_allows(struct agent *a, uint16_t from, const struct paxos_message *m); /* false: ignore this message */
bool era_list_is_recorded(struct agent *a, uint32_t era); /* and the current voters; if not, it starts a write */
void era_voters_changed(struct agent *a);                 /* before Paxos has the new list */
bool era_reserve(struct agent *a, uint32_t era);     /* promises to begin no era up to `era`; false: not on disk yet */
bool era_may_vote(struct agent *a, uint64_t ballot); /* false: the era file must be written first */
bool era_tick(struct agent *a);                      /* true: Paxos was stepped */
uint64_t era_wake_at(const struct agent *a);
uint64_t era_leases_end(const struct agent *a); /* when the leases of all eras in which this host voted have ended */

/* ---- era_view.c: what programs see of the era and the era file ---- */

void era_view_tick(struct agent *a);
void era_view_recorded(struct agent *a, int error); /* 0, or why the era file was not written */

/* ---- bootstrap.c: how voters create their cluster when not all of them were started with --bootstrap ---- */

struct bootstrap {
	uint64_t all_here_ns; /* since then all voters are linked; 0: they are not */
	bool *knows;          /* [host]: it is linked, and its tables have a history: there is a cluster */
	unsigned n_know;
	uint64_t leads_ns; /* since then this host leads */
	/* Since when only hosts of an earlier cluster have prevented the bootstrap. 0: they do not; NEVER: logged. */
	uint64_t held_ns;
	bool is_proposed, is_told; /* FOUND was proposed; the reason why the bootstrap waits was logged */
};

bool bootstrap_joins(struct agent *a); /* true: this voter has no era file, and may join the voters that bootstrap */
void bootstrap_leads(struct agent *a);
void bootstrap_tick(struct agent *a);    /* the leader bootstraps the cluster, or its next era */
void bootstrap_link_up(struct agent *a); /* before Paxos hears of the link */
void bootstrap_link(struct agent *a, uint16_t host, bool knows);

/* ---- stale_era_file.c: tells a voter that its era file is outdated ---- */

bool era_file_is_stale(const struct agent *a, uint16_t host, const struct wire_hello *hello);
void send_stale_era_file(struct agent *a, uint16_t host);
void receive_stale_era_file(struct agent *a, uint16_t from, struct reader *r);

/* ---- current_voters.c, voters.c: the list of voters, and how it changes ---- */

struct voters_change {
	bool changed;         /* the list in agent_state_header has changed, and Paxos has not been told yet */
	bool heard_of_change; /* a host has reported a list that was changed after the bootstrap */
	struct {
		uint64_t version;  /* the version of the list that it last sent */
		uint64_t known;    /* on the leader: the version that it has on disk, plus 1; 0: it has not said so */
		uint64_t nonce;    /* leading: of its state */
		uint32_t reserved; /* the last era that it has reserved, as told on this link: token_limit.c */
	} *peers;                  /* [host] */
	uint64_t ballot;           /* on the leader: the ballot in which the `known` fields were collected */
	uint64_t ask_ns, again_ns, changed_ns;
	bool confirms_only; /* this host confirms no list but `confirmable`: agent_confirm_only() */
	struct voter_list confirmable;
	uint16_t waits_for;
	uint16_t teacher; /* the host that was last asked for a change of voters that this host has missed */
};

/* current_voters.c */
void voters_adopt(struct agent *a, const struct voter_list *list);
void voters_applied(struct agent *a, const struct command *c, uint64_t slot);
void voters_installed(struct agent *a); /* call it after a snapshot was installed */
/* Sends the current voters. `slot` is the slot of the snapshot that follows, or 0 if none follows. */
void send_voters(struct agent *a, uint16_t to, uint64_t slot);
bool voters_allow(const struct agent *a, uint16_t from, const struct paxos_message *m); /* false: ignore this message */
/* Whether the snapshot's list of voters has arrived, or is not needed because it has not changed in that era. */
bool voters_came_with(const struct agent *a, const struct agreed *snapshot);
void voters_fetch_change(struct agent *a);       /* fetches slots from a linked host that has a later list, if any */
bool voters_are_outdated(const struct agent *a); /* the host that was asked last still has a later list */
/* Whether no list before the current one can form a majority any more. */
bool voters_settled(const struct agent *a);
bool voters_agreed_in_era(const struct agent *a);
bool voters_known_to(const struct agent *a, uint16_t host); /* leading: that host has the list on disk */
bool voters_known_to_majority(const struct agent *a);

/* voters.c */
bool voters_tick_applied(struct agent *a); /* before the next step of Paxos; true: it stepped */
void voters_tick(struct agent *a);
void receive_voters(struct agent *a, uint16_t from, struct reader *r);
void receive_voters_ask(struct agent *a, uint16_t from, struct reader *r);
void receive_voters_known(struct agent *a, uint16_t from, struct reader *r);

#endif
