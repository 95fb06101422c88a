# SPDX-License-Identifier: Apache-2.0
#
# Read by the tests of docs/recipes.md, which have $top and fail().
# shellcheck shell=sh disable=SC2154

# recipe NAME: the file NAME as $page (default: docs/recipes.md) shows it, below a line with **NAME**.
recipe() {
	awk -v name="**$1**" '
		index($0, name) { found = 1; next }
		found && /^    / { inside = 1; print substr($0, 5); next }
		inside && !/^$/ { exit }
		inside { print "" }' "$top/${page:=docs/recipes.md}" >"$1"
	[ -s "$1" ] || fail "$page does not show $1"
	chmod +x "$1"
}
