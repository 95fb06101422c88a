/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Promela model of pool ownership (tools/paxshmd/pool/README.md). Each job has a voter, and an owner process that
 * renames the owner file to extend the voter's "limit": the time until which it may send. They take steps in any order
 * and with any delay, which covers frozen and killed processes, and late writes.
 *
 * `age` is the time since the owner called rename(), and `watched` the time since it saw the file's name. Both stop at
 * NOTICE. The voters announce consecutive slots. No slot may be announced twice, and a voter may announce one only
 * while its job owns the pool.
 *
 * A journal may have a note that shortens a lease. A voter whose disk is full cannot withdraw that, but renews the lease
 * all the same. No successor may then rely on the note.
 *
 * MUTANT 1: the voter ignores its limit. 2: it checks the limit before the sync. 3: it announces a slot before the
 * owner file names its journal. 4: the limit counts from the return of the rename. 5: the owner frees the pool before
 * its voter has exited. 6: it renews a lease on a full disk without tearing its journal. 7: it then ignores its limit.
 */
#define JOBS 2
#define NOTICE 2
#define COUNTS 6 /* bound of the renames of the owner file */
#define SLOTS 3
#define FREE JOBS

byte owner = FREE, count = 1, named = 1; /* the owner file: owning job, count of renames, current journal */
byte journal[COUNTS + 1];                /* the last slot of each journal */
byte announced;
bool has_note[COUNTS + 1];
byte outdated; /* the journal whose note a renewal has outdated */

byte age[JOBS], limit_age[JOBS] = NOTICE, watched[JOBS];
byte granted_count[JOBS], granted_journal[JOBS], reported[JOBS];
bool stopped[JOBS];

#define tick(x) x = (x < NOTICE -> x + 1 : x)

active proctype clock()
{
	byte j;
end:	do
	:: d_step {
		for (j : 0 .. JOBS - 1) { tick(age[j]); tick(limit_age[j]); tick(watched[j]) }
		j = 0
	   }
	od
}

active [JOBS] proctype job_owner()
{
	byte self = _pid - 1, seen, base;

	atomic { /* list the directory; if the count is outdated, the rename fails */
		seen = count;
		watched[self] = (owner == FREE -> NOTICE : 0)
	}
	watched[self] == NOTICE;
end:	do
	:: atomic { seen < COUNTS -> age[self] = 0 } /* the owner calls rename() */
	   atomic { /* the rename takes effect */
		if
		:: count == seen ->
			count++; seen++; owner = self;
			named = (reported[self] -> reported[self] : named);
			base = named
		:: else -> goto lost
		fi
	   }
	   atomic { /* the owner extends the time limit of its voter */
		limit_age[self] = (MUTANT == 4 -> 0 : age[self]);
		granted_count[self] = seen;
		granted_journal[self] = base
	   }
	:: atomic { seen < COUNTS && granted_count[self] -> stopped[self] = (MUTANT != 5) }
	   atomic {
		if
		:: count == seen -> count++; owner = FREE
		:: else
		fi;
		goto lost
	   }
	od;
lost:	skip
}

#define may_speak ((MUTANT == 3 || granted_journal[self] == own) && (MUTANT == 1 || limit_age[self] < NOTICE))

active [JOBS] proctype job_voter()
{
	byte self = _pid - 1 - JOBS, own, slot;

	atomic { granted_count[self] -> own = granted_journal[self] }
	atomic { assert(owner != self || own != outdated || !has_note[own]); slot = journal[own]; own = granted_count[self] }
end:	do
	:: atomic { slot < SLOTS && !stopped[self] && (MUTANT != 2 || may_speak || !reported[self]) -> slot++ }
	   atomic { !stopped[self] -> journal[own] = slot; has_note[own] = true; reported[self] = own }
	   atomic {
		!stopped[self] && (may_speak || (MUTANT == 2 && granted_journal[self] == own)) ->
		assert(slot > announced && owner == self);
		announced = slot
	   }
	   if
	   :: granted_count[self] > own -> own = granted_count[self] /* a new journal begins */
	   :: skip
	   :: has_note[own] = (MUTANT == 6); /* the disk is full, so the voter tears its journal */
	      atomic {
		!stopped[self] && (may_speak || MUTANT == 7) ->
		assert(owner == self);
		outdated = own
	      }
	      atomic { granted_count[self] > own -> own = granted_count[self] }
	   fi
	od
}
