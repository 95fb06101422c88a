# SPDX-License-Identifier: Apache-2.0
#
# A paxbench whose locks are broken on purpose, for nodes_long.sh.

BROKEN_CALLS := paxshm_lock_ref paxshm_lock_acquire paxshm_waiters paxshm_reply flock

$(BUILD)/paxbench-broken: $(call objects,tests/bench/broken_locks.c $(PAXBENCH_SRC) $(NET_SRC) $(COMMON_SRC) \
		$(call sources,$(addprefix lib/,base convention file job process))) $(BUILD)/libpaxshm.a
	$(call link,$(BROKEN_CALLS:%=-Wl$(comma)--wrap=%) $^ $(NET_LIBS) -lm)
