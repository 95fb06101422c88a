/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Promela model of when a pool's holder may run (tools/paxshmd/pool/README.md, rules 10 and 17). The fence pauses it
 * when `safe` has run out, so no voter may end its host before that, and `safe` may never rise afterwards. Nor may a
 * voter end a host whose locks nobody wants.
 *
 * pool.pml shows that a voter's limit has passed before its successor reads the journal. Here that is one step, which
 * may come at any time. The former voter goes on, so its renames may come late. All times count down.
 *
 * MUTANT 1: the voter takes a sign while the journal has a note. 2: it ignores its limit for that. 3: it counts from
 * before the listing. 4: it ends a host after a listing that began too early. 5: or after a single listing. 6: it does
 * not tear a full journal. 7: it counts the sign of a host that it has ended. 8: it ends a host that nobody waits for.
 * 9: the member trusts a late sign. 10: it trusts a sign for as long as it stands. 11: it trusts one that it removes.
 */
#define LEASE 2
#define VOTERS 2
#define NAMES 2 /* bound of the member's signs */
#define NO_NOTE (LEASE + 1)

byte sign, counted; /* the numbers of the files alive.* and counted.*; 0: there is none */
byte note = NO_NOTE, owner;
bool is_full, is_wanted, is_down;

byte deadline = LEASE, signed_until, begun, last_begun; /* the member's times */
byte left[VOTERS], step[VOTERS];                               /* the voters' */
/* A listing during which the sign is renamed may show neither name. Renames are too rare to spoil two in a row. */
bool may_miss;

#define safe (deadline > signed_until -> deadline : signed_until)
#define tick(x) x = (x -> x - 1 : 0)
#define raise(x, to) x = (to > x -> to : x); assert(!is_down || !x)

active proctype world()
{
end:	do
	:: d_step {
		tick(deadline); tick(signed_until); tick(begun); tick(last_begun);
		tick(left[0]); tick(left[1]); tick(step[0]); tick(step[1])
	   }
	:: atomic { owner < VOTERS - 1 -> left[owner] = 0; owner++ }
	:: atomic { !safe -> is_wanted = true }
	:: is_full = true
	od
}

active proctype member()
{
	byte name;
end:	do
	:: atomic { name < NAMES -> last_begun = begun; begun = LEASE }
	   atomic {
		if
		:: sign -> may_miss = true
		:: !sign && name && counted == name -> counted = 0; raise(signed_until, last_begun)
		:: else
		fi;
		last_begun = 0; name++; sign = name
	   }
	   atomic { if :: safe || MUTANT == 9 -> raise(signed_until, begun) :: else fi }
	:: atomic { MUTANT == 10 && sign && safe -> raise(signed_until, LEASE) }
	:: signed_until = (MUTANT == 11 -> signed_until : 0);
	   atomic { sign = 0; counted = 0 }
	od
}

/* Writes the journal, and waits for the limit. */
inline commit(value)
{
	owner == self ->
	note = (!is_full -> value : (MUTANT == 6 -> note : NO_NOTE))
}

active [VOTERS] proctype voter()
{
	byte self = _pid - 2, listed, empty_listings;
	bool has_seen; /* a sign, so it writes no note */
	bool has_missed, counts;

end0:	atomic { owner == self -> left[self] = (note == NO_NOTE -> LEASE : note) }
end:	do
	:: atomic { !has_seen && !is_full -> commit(left[self]) }
	:: atomic { !is_down && owner == self -> /* a renewal */
		commit(NO_NOTE); left[self] = LEASE; empty_listings = 0; has_seen = false; deadline = LEASE
	   }
	:: atomic { owner == self || MUTANT == 2 -> step[self] = (MUTANT == 3 -> LEASE : 0); may_miss = false;
		    empty_listings = (!left[self] || MUTANT == 4 -> empty_listings + (empty_listings < 2) : 0) }
	   atomic {
		if
		:: listed = sign; has_missed = false
		:: may_miss && !has_missed -> listed = 0; has_missed = true
		fi;
		may_miss = false; empty_listings = (listed -> 0 : empty_listings)
	   }
	   if
	   :: !listed
	   :: atomic { listed && !has_seen && MUTANT != 1 -> has_seen = true; commit(NO_NOTE); listed = 0 }
	   :: atomic { listed && (has_seen || MUTANT == 1) && (owner == self || MUTANT == 2) ->
		left[self] = (MUTANT == 3 -> step[self] : LEASE); has_seen = false; counts = !is_down || MUTANT == 7
	      }
	      atomic {
		if
		:: sign == listed -> sign = 0; counted = (counts -> listed : counted)
		:: else
		fi;
		listed = 0; counts = false
	      }
	   fi
	:: atomic {
		!left[self] && empty_listings >= 2 - (MUTANT == 5) && (is_wanted || MUTANT == 8) && owner == self ->
		assert(!safe && is_wanted);
		is_down = true
	   }
	od
}
