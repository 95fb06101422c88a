/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era: three voters lose their memory, and begin another era (tools/paxshmd/agent/replication/voters/era.c). tests/model/era_test.sh searches it.
 *
 * Anybody may try to begin an era at any time: safety must not rest on who believes that a majority is lost. What is said may come late. Paxos within
 * an era is taken for granted (net/paxos, tests/sim); the question here is whether a host has a lease when another one is given its lock in a later era.
 * So leases are the longest that can be: a leader renews its own and a host's for as long as a majority votes in its era. A tick is a leader lease.
 */
#ifndef MUTANT
#define MUTANT 0
#endif
#ifndef LOSSES
#define LOSSES 4 /* memories that are lost */
#endif
#define ERAS 3 /* 1: the first one, in which all vote at first */
#define LEADER_LEASE 1
#define HOST_LEASE 2
#define WAIT (MUTANT == 2 -> HOST_LEASE : LEADER_LEASE + HOST_LEASE)

byte record[3]; /* on disk: a memory of this voter may have voted up to this era */
byte voted[3];  /* what its present memory knows of that: the record as it was when this memory began, and its own votes */
byte votes[3];  /* its present memory votes in this era; 0: in none */
byte gone[3];   /* since it voted in an era before the next one in which it will: ticks, up to WAIT */
byte did[3];    /* a bit for each era: some memory of it voted there */
byte losses;
byte leader_left[4], host_left[4]; /* [era]: leases */
byte begun;                        /* a bit for each era: it had a leader */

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

/* It must be the only memory of this voter that does. */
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

/* A leader may renew a host at the last moment of its own lease. */
#define AGE(e) host_left[e] = (leader_left[e] -> HOST_LEASE : (host_left[e] -> host_left[e] - 1 : 0)); leader_left[e] = (leader_left[e] -> leader_left[e] - 1 : 0)
#define GROW(v) gone[v] = (!votes[v] && gone[v] < WAIT -> gone[v] + 1 : gone[v])
#define KNOWS(v) (MUTANT == 1 -> voted[v] - 1 : voted[v])

#define VOTER(v) \
	:: d_step { losses < LOSSES -> losses++; leave(v); voted[v] = record[v]; settle() } \
	:: d_step { votes[v] -> leave(v); settle() } \
	ERA(v, 2) \
	ERA(v, 3)
/* Ready: recorded. Then it votes when its wait is over; or at once when it has heard a leader of that era, however late. */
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
