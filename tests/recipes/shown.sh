# SPDX-License-Identifier: Apache-2.0
# Extracts samples from the manual, so that tests run them as printed. The test must define $top and fail().
# shellcheck shell=sh disable=SC2154

# print_sample PAGE NAME: prints the fenced code block below the line <!-- sample: NAME -->. If the page links to
# examples/NAME instead, it prints that file. It fails if there is neither.
# In a list, the block is indented, and the comment ends the line of text above it.
print_sample() {
	awk -v comment="<!-- sample: $2 -->" '
		!inside { indent = match($0, /[^ ]/) }
		{ $0 = substr($0, indent) }
		inside && /^```$/ { exit }
		inside { print; found = 1 }
		index(previous, comment) && /^```/ { inside = 1 }
		{ previous = $0 }
		END { exit !found }' "$top/$1" && return
	grep -qF "](examples/$2)" "$top/$1" && cat "$top/docs/examples/$2" && return
	echo "$1 has no sample \"$2\"" >&2
	return 1
}

# fenced_lines: prints the contents of all fenced code blocks in its input.
fenced_lines() { awk '/^```/ { inside = !inside; next } inside'; }

# recipe NAME: writes the sample NAME of $page (default: docs/names.md) to the executable file NAME.
recipe() {
	print_sample "${page:=docs/names.md}" "$1" >"$1" || fail "$page does not show $1"
	chmod +x "$1"
}

# shape: replaces what differs between runs in its input, which are the numbers and the directories.
shape() { sed -E 's#/[^ ]*/#DIR/#g; s/[0-9]+([.+][0-9]+)?/N/g'; }

# is_as_shown FILE <SAMPLE: each line of output in the sample must be in FILE, in that order and apart from its shape. A
# line "..." stands for further lines; without one, FILE must have no others.
is_as_shown() {
	shown=$(grep -v '^\$ ' | shape) real=$(shape <"$1")
	case $shown in *'...'*) shown=$(echo "$shown" | grep -vxF ...) real=$(echo "$real" | grep -xF "$shown") ;; esac
	[ -n "$shown" ] && [ "$real" = "$shown" ] || fail "the manual shows: $shown; but the output is: $(cat "$1")"
}

# messages_of_70: prints the parts of messages by which docs/failures.md explains that exit status.
messages_of_70() { sed -n 's/^| "\.\.\. \([^"]*\)" |.*/\1/p' "$top/docs/failures.md"; }
is_explained() { messages_of_70 | grep -qFf - "$1" || fail "docs/failures.md does not explain: $(cat "$1")"; }
