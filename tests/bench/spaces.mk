# SPDX-License-Identifier: Apache-2.0
#
# paxbench creates a space for each account, so it gets a hundred accounts in a mount namespace.

.PHONY: spaces-bench
spaces-bench: all ## what a space costs: its first lock, its acquires, and 100 idle spaces; a minute and up to 6 GB
	@{ echo 'root:x:0:0::/:'; seq 2001 2099 | sed 's|.*|user&:x:&:&::/:|'; } >$(BUILD)/spaces-passwd
	@unshare $$([ "$$(id -u)" = 0 ] || echo -r) -m sh -c \
		'mount --bind $(BUILD)/spaces-passwd /etc/passwd && exec $(BUILD)/paxbench spaces $(BENCH_FLAGS)'
