/* SPDX-License-Identifier: Apache-2.0 */
/*
 * voters: a Promela model in which the list of voters changes by one voter at a time, while hosts lose their state and
 * begin new eras (agent/replication/voters/voters.c, era.c). tests/model/voters_test.sh searches it.
 *
 * The model assumes that Paxos is correct for one list (net/paxos, tests/sim), and so are the waits for leases
 * (era.pml). It checks that any two hosts that could lead at the same time depend on a common voter, whichever lists
 * they know. So in the model a host leads whenever it could.
 *
 * The version of a list is the position in the log at which it was agreed: era << 3 | count. An era begins with the
 * list that its first leader knows. That leader has the list agreed again before it changes it.
 *
 * A host learns a list with its version from any host, also by a snapshot; a voter does so only within its own era. A
 * voter may give up its vote at any time. The vote that comes with a change is valid for the era of that change. A new
 * voter that never got this vote may begin the next era, as if it had lost its state. Not modelled: lost disks, and
 * votes that the leader restores (rejoin.c).
 */
#ifndef MUTANT
#define MUTANT 0
#endif
#ifndef HOSTS
#define HOSTS 4
#endif
#ifndef FIRST
#define FIRST 7 /* the initial voters, a bit for each host */
#endif
#ifndef LOSSES
#define LOSSES 2 /* how often a host may lose its state */
#endif
#ifndef CHANGES
#define CHANGES 2
#endif
#ifndef ERAS
#define ERAS 2
#endif
#if HOSTS > 2
#define THIRD(x) x
#else
#define THIRD(x)
#endif
#if HOSTS > 3
#define FOURTH(x) x
#else
#define FOURTH(x)
#endif
#if ERAS > 2
#define THIRD_ERA(x) x
#else
#define THIRD_ERA(x)
#endif
#define BASE(e) ((e) << 3)

/* Each host's era file. */
byte r_era[HOSTS], r_version[HOSTS], r_list[HOSTS];
/* Each host's state: the era in which it votes (0: none), the last era in which it may ever have voted, and the list
 * that it knows, with its version. */
byte votes[HOSTS], voted[HOSTS], version[HOSTS], list[HOSTS];
/* A bit for each era in which the host has voted. `does`: with its current state; `did`: with a state that it has lost
 * since it was last added to the list. */
byte does[HOSTS], did[HOSTS];
bit elected[HOSTS]; /* [host]: it has won an election in its era, and may still be followed */
/* For each era: the last agreed version and list, and the host that got a vote by that change (HOSTS: none, or it has
 * lost its state since). */
byte agreed[4], agreed_list[4], added[4];
byte losses, changes;
byte i, j, k, here, there, both, led;

#define BIT(h) (1 << (h))
#define COUNT(m) (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1) + ((m) >> 3 & 1))
#define MAJORITY(l) (COUNT(l) / 2 + 1)
#define LACKS(n, m) ((n) > COUNT(m) -> (n) - COUNT(m) : 0)
#define IS_NEW(h) (version[h] < BASE(votes[h])) /* h knows no list that was agreed in its own era */

/* Whether voter m supports host h. In an election, m must know no later list than h. Once h is elected, m may also know
 * a later list of an earlier era. */
#define HELPS(h, m) (votes[m] == votes[h] && (list[h] >> (m) & 1) && (version[m] <= version[h] || MUTANT == 1 || (elected[h] && IS_NEW(m))))
#define HELPERS(h) ((HELPS(h, 0) -> 1 : 0) | (HELPS(h, 1) -> 2 : 0) THIRD(| (HELPS(h, 2) -> 4 : 0)) FOURTH(| (HELPS(h, 3) -> 8 : 0)))
#define LEADS(h) (votes[h] && (list[h] >> (h) & 1) && COUNT(HELPERS(h)) >= MAJORITY(list[h]))

/* Asserts that any two hosts that could lead are in the same era, and depend on a common voter. */
inline settle()
{
	i = 0;
	do
	:: i < HOSTS ->
		elected[i] = (LEADS(i) -> 1 : 0);
		if
		:: elected[i] ->
			here = HELPERS(i);
			j = 0;
			do
			:: j < i ->
				if
				:: elected[j] ->
					there = HELPERS(j);
					both = here & there;
					assert(votes[i] == votes[j] && LACKS(MAJORITY(list[i]), here & ~there) + LACKS(MAJORITY(list[j]), there & ~here) > COUNT(both))
				:: else
				fi;
				j++
			:: else -> break
			od
		:: else
		fi;
		i++
	:: else -> break
	od;
	i = 0; j = 0; here = 0; there = 0; both = 0
}

/* Host h begins to vote in era e. It must not have voted there with a state that it has lost. */
inline vote(h, e)
{
	assert(!(did[h] >> e & 1));
	does[h] = does[h] | BIT(e);
	votes[h] = e;
	voted[h] = e
}

inline write(h, e)
{
	r_era[h] = e; r_version[h] = version[h]; r_list[h] = list[h]
}

inline lose(h)
{
	losses++;
	did[h] = did[h] | does[h]; does[h] = 0;
	votes[h] = 0; elected[h] = 0;
	voted[h] = r_era[h]; version[h] = r_version[h]; list[h] = r_list[h];
	i = 1;
	do
	:: i <= ERAS -> added[i] = (added[i] == h && MUTANT != 2 -> HOSTS : added[i]); i++
	:: else -> break
	od
}

/* Host h adopts the last agreed list of voters of era e. */
inline apply(h, e)
{
	version[h] = agreed[e]; list[h] = agreed_list[e];
	if
	:: votes[h] && !(list[h] >> h & 1) -> votes[h] = 0
	:: !votes[h] && added[e] == h -> vote(h, e)
	:: else
	fi
}

#define KNOWS(m, e) (votes[m] == e && version[m] == agreed[e] && ((r_era[m] >= e && r_version[m] == agreed[e]) || MUTANT == 3))
#define IS_KNOWN(h, e, m) ((list[h] >> (m) & 1) && KNOWS(m, e))
#define KNOWN(h, e) (IS_KNOWN(h, e, 0) + IS_KNOWN(h, e, 1) THIRD(+ IS_KNOWN(h, e, 2)) FOURTH(+ IS_KNOWN(h, e, 3)))

inline change(h, e, x)
{
	changes++;
	agreed[e]++;
	agreed_list[e] = list[h] ^ BIT(x);
	added[e] = (agreed_list[e] >> x & 1 -> x : HOSTS);
	did[x] = (added[e] == x -> did[x] & ~BIT(e) : did[x])
}

#define MAY_CHANGE(h, e) (changes < CHANGES && votes[h] == e && elected[h] && version[h] == agreed[e] && agreed[e] > BASE(e) && (KNOWN(h, e) >= MAJORITY(list[h]) || MUTANT == 4))

/* Leader h of era e adds or removes voter x. It may remove itself, as it can inherit such a proposal. */
#define CHANGE(h, e, x) \
	:: d_step { list[h] != BIT(x) && MAY_CHANGE(h, e) && ((list[h] >> x & 1) || (r_era[x] >= e && !votes[x])) -> change(h, e, x); settle() }

#define HOST_IN_ERA(h, e) \
	:: d_step { !votes[h] && r_era[h] < e && voted[h] < e -> write(h, e); settle() } \
	:: d_step { !votes[h] && voted[h] < e && r_era[h] >= e && (list[h] >> h & 1) -> vote(h, e); settle() } \
	:: d_step { votes[h] == e && elected[h] && agreed[e] == 0 -> agreed[e] = BASE(e) + 1; agreed_list[e] = list[h]; settle() } \
	:: d_step { (votes[h] == e || (!votes[h] && voted[h] <= e)) && agreed[e] > version[h] -> apply(h, e); settle() } \
	CHANGE(h, e, 0) CHANGE(h, e, 1) THIRD(CHANGE(h, e, 2)) FOURTH(CHANGE(h, e, 3))

/* Host h, which has no leader, adopts a later list of voters from g. A voter adopts only lists of an earlier era. */
#define TELL(h, g) \
	:: d_step { h != g && version[g] > version[h] && (!votes[h] || (IS_NEW(h) && !elected[h] && version[g] < BASE(votes[h]))) -> \
		version[h] = version[g]; list[h] = list[g]; settle() }

#define HOST(h) \
	:: d_step { losses < LOSSES -> lose(h); settle() } \
	:: d_step { votes[h] -> votes[h] = 0; elected[h] = 0; settle() } \
	:: d_step { r_version[h] < version[h] && r_era[h] -> write(h, r_era[h]) } \
	HOST_IN_ERA(h, 1) HOST_IN_ERA(h, 2) THIRD_ERA(HOST_IN_ERA(h, 3)) \
	TELL(h, 0) TELL(h, 1) THIRD(TELL(h, 2)) FOURTH(TELL(h, 3))

init {
	d_step {
		agreed[1] = BASE(1) + 1; agreed_list[1] = FIRST;
		added[1] = HOSTS; added[2] = HOSTS; added[3] = HOSTS;
		do
		:: k < HOSTS ->
			if
			:: FIRST >> k & 1 -> vote(k, 1); version[k] = agreed[1]; list[k] = FIRST; r_era[k] = 1; r_version[k] = agreed[1]; r_list[k] = FIRST
			:: else
			fi;
			k++
		:: else -> break
		od;
		k = 0;
		settle()
	}
end:	do
	HOST(0)
	HOST(1)
	THIRD(HOST(2))
	FOURTH(HOST(3))
	od
}
