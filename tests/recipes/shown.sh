# SPDX-License-Identifier: Apache-2.0
# Extracts samples from the manual, so that tests run them as printed. The test must define $top and fail().
# shellcheck shell=sh disable=SC2154

# recipe NAME: writes the block that follows **NAME** in $page (default: docs/recipes.md) to the file NAME.
recipe() {
	awk -v name="**$1**" '
		index($0, name) { found = 1; next }
		found && /^    / { inside = 1; print substr($0, 5); next }
		inside && !/^$/ { exit }
		inside { print "" }' "$top/${page:=docs/recipes.md}" >"$1"
	[ -s "$1" ] || fail "$page does not show $1"
	chmod +x "$1"
}
