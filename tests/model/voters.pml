/* SPDX-License-Identifier: Apache-2.0 */
/*
 * voters: the list of voters changes by one voter at a time, while hosts lose their memory and begin other eras (agent/replication/voters/voters.c, era.c).
 * tests/model/voters_test.sh searches it.
 *
 * Paxos with one list is taken for granted (net/paxos, tests/sim), and so are the waits for leases (era.pml). The question here is whether all who could
 * lead at one time depend on a common voter, whatever they know of the list. So a host leads whenever it could.
 *
 * A version of the list is the place in the log where it was agreed on: era << 3 | count. An era begins with the list that its first leader knows, which
 * that one has agreed on anew before it changes anything.
 *
 * A host learns a list together with its place in the log, from any host and by a snapshot, too; a voter only in its own era. It may give up its vote at
 * any time. The vote that comes with a change is for the era of that change. A new voter that never got it may begin the next era, as it would with
 * another memory. Not modelled: disks that are lost, and votes that the leader gives back (rejoin.c).
 */
#ifndef MUTANT
#define MUTANT 0
#endif
#ifndef HOSTS
#define HOSTS 4
#endif
#ifndef FIRST
#define FIRST 7 /* the first list, a bit for each host */
#endif
#ifndef LOSSES
#define LOSSES 2 /* memories that are lost */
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

/* On disk. */
byte r_era[HOSTS], r_version[HOSTS], r_list[HOSTS];
/* In memory: the era in which it votes, 0: none; the last one in which it or an earlier memory may have voted; the list that it knows. */
byte votes[HOSTS], voted[HOSTS], version[HOSTS], list[HOSTS];
/* A bit for each era: this memory voted there, or an earlier one since this host was last added to the list. */
byte does[HOSTS], did[HOSTS];
bit elected[HOSTS]; /* it has won an election in its era, and may still be followed */
/* The log of each era: its last list, and the host whose present memory got a vote with that; HOSTS: none. */
byte agreed[4], agreed_list[4], added[4];
byte losses, changes;
byte i, j, k, here, there, both, led;

#define BIT(h) (1 << (h))
#define COUNT(m) (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1) + ((m) >> 3 & 1))
#define MAJORITY(l) (COUNT(l) / 2 + 1)
#define LACKS(n, m) ((n) > COUNT(m) -> (n) - COUNT(m) : 0)
#define IS_NEW(h) (version[h] < BASE(votes[h])) /* its era has not agreed on a list yet, as far as it knows */

/* Who would help host h: to an election only who knows no later list; to go on also who knows a later one of an earlier era. */
#define HELPS(h, m) (votes[m] == votes[h] && (list[h] >> (m) & 1) && (version[m] <= version[h] || MUTANT == 1 || (elected[h] && IS_NEW(m))))
#define HELPERS(h) ((HELPS(h, 0) -> 1 : 0) | (HELPS(h, 1) -> 2 : 0) THIRD(| (HELPS(h, 2) -> 4 : 0)) FOURTH(| (HELPS(h, 3) -> 8 : 0)))
#define LEADS(h) (votes[h] && (list[h] >> (h) & 1) && COUNT(HELPERS(h)) >= MAJORITY(list[h]))

/* Any two who could lead depend on a common voter; in different eras, that is impossible. */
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

/* No memory votes where an earlier one did. */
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

/* What the log of era e says reaches host h. */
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

/* No leader proposes to remove itself, but it may find such a proposal of the leader before. */
#define CHANGE(h, e, x) \
	:: d_step { list[h] != BIT(x) && MAY_CHANGE(h, e) && ((list[h] >> x & 1) || (r_era[x] >= e && !votes[x])) -> change(h, e, x); settle() }

#define HOST_IN_ERA(h, e) \
	:: d_step { !votes[h] && r_era[h] < e && voted[h] < e -> write(h, e); settle() } \
	:: d_step { !votes[h] && voted[h] < e && r_era[h] >= e && (list[h] >> h & 1) -> vote(h, e); settle() } \
	:: d_step { votes[h] == e && elected[h] && agreed[e] == 0 -> agreed[e] = BASE(e) + 1; agreed_list[e] = list[h]; settle() } \
	:: d_step { (votes[h] == e || (!votes[h] && voted[h] <= e)) && agreed[e] > version[h] -> apply(h, e); settle() } \
	CHANGE(h, e, 0) CHANGE(h, e, 1) THIRD(CHANGE(h, e, 2)) FOURTH(CHANGE(h, e, 3))

/* A host without a leader takes over the later list that another one knows; one that votes, only if that is of an earlier era. */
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
