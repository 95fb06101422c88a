/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era: a Promela model of three voters that lose their state and begin a new era
 * (tools/paxshmd/agent/replication/voters/era.c). tests/model/era_test.sh searches it.
 *
 * Any voter may try to begin an era at any time, because safety must not depend on the belief that a majority is lost.
 * Messages may be late. The model assumes that Paxos is correct within an era (net/paxos, tests/sim). It checks that no
 * host still has a lease when a later era grants its lock to another host. So leases are as long as possible: a leader
 * renews its own and a host's as long as a majority votes in its era. One tick is one leader lease.
 */
#ifndef MUTANT
#define MUTANT 0
#endif
#ifndef LOSSES
#define LOSSES 4 /* how often a voter may lose its state */
#endif
#define ERAS 3 /* all voters start in era 1 */
#define LEADER_LEASE 1
#define HOST_LEASE 2
#define WAIT (MUTANT == 2 -> HOST_LEASE : LEADER_LEASE + HOST_LEASE)

byte record[3]; /* [voter]: its era file, the last era in which it may have voted */
byte voted[3];  /* [voter]: the last era it knows of, from its era file at its start or a later vote */
byte votes[3];  /* the era in which the voter votes now; 0: none */
byte gone[3];   /* ticks since the voter stopped voting, up to WAIT */
byte did[3];    /* a bit for each era in which the voter has ever voted */
byte losses;
byte leader_left[4], host_left[4]; /* [era]: the ticks left of the leader's lease, and of a host's */
byte begun;                        /* bit e: era e has had a leader */

#define IS_LED(e) ((votes[0] == e) + (votes[1] == e) + (votes[2] == e) >= 2)

inline lead(e)
{
	if
	:: IS_LED(e) -> leader_left[e] = LEADER_LEASE; host_left[e] = HOST_LEASE; begun = begun | (1 << e)
	:: else
	fi
}

inline settle()
{
	lead(1); lead(2); lead(3);
	assert((host_left[1] > 0) + (host_left[2] > 0) + (host_left[3] > 0) <= 1)
}

/* Voter v begins to vote in era e. It must not have voted there before a loss of its state. */
inline vote(v, e)
{
	assert(!(did[v] >> e & 1));
	did[v] = did[v] | (1 << e);
	votes[v] = e;
	voted[v] = e
}

inline leave(v)
{
	gone[v] = (votes[v] && MUTANT != 3 -> 0 : gone[v]);
	votes[v] = 0
}

/* Ages the leases of era e by one tick. A host's lease is renewed for as long as the leader's lasts. */
#define AGE(e) host_left[e] = (leader_left[e] -> HOST_LEASE : (host_left[e] -> host_left[e] - 1 : 0)); leader_left[e] = (leader_left[e] -> leader_left[e] - 1 : 0)
#define GROW(v) gone[v] = (!votes[v] && gone[v] < WAIT -> gone[v] + 1 : gone[v])
#define KNOWS(v) (MUTANT == 1 -> voted[v] - 1 : voted[v])

#define VOTER(v) \
	:: d_step { losses < LOSSES -> losses++; leave(v); voted[v] = record[v]; settle() } \
	:: d_step { votes[v] -> leave(v); settle() } \
	ERA(v, 2) \
	ERA(v, 3)
/* The moves of voter v into era e. It first writes e to its era file. It votes after WAIT ticks, or as soon as it has
 * heard from a leader of that era, however late. */
#define ERA(v, e) \
	:: d_step { !votes[v] && record[v] < e -> record[v] = e; settle() } \
	:: d_step { !votes[v] && KNOWS(v) < e && (record[v] >= e || MUTANT == 4) && (gone[v] >= WAIT || (begun >> e & 1)) -> vote(v, e); settle() }

init {
	d_step {
		record[0] = 1; record[1] = 1; record[2] = 1;
		vote(0, 1); vote(1, 1); vote(2, 1);
		settle()
	}
end:	do
	VOTER(0)
	VOTER(1)
	VOTER(2)
	:: d_step { AGE(1); AGE(2); AGE(3); GROW(0); GROW(1); GROW(2); settle() }
	od
}
