# SPDX-License-Identifier: Apache-2.0
#
# Prints the agent's calls to a higher module, and its writes to another module's members: see modules.sh. The input is,
# in this order: the symbols (nm -A), headers, the definition of struct agent, and the sources.

function module_of(file) {
	sub(".*tools/paxshmd/agent/", "", file)
	sub(/^names\//, "locks/", file) # names/ and locks/ count as one module
	return file ~ /\// ? substr(file, 1, index(file, "/") - 1) : "agent"
}

# Returns the rest of the line after the expression that begins at i, such as a->b.c[d]->e.
function behind(line, i,    c, depth) {
	for (; i <= length(line); i++) {
		c = substr(line, i, 1)
		if (c == "[") depth++
		else if (c == "]") depth--
		else if (!depth && substr(line, i, 2) == "->") i++
		else if (!depth && c !~ /[A-Za-z0-9_.]/) break
	}
	return substr(line, i)
}

# Taking a member's address counts as a write, unless this returns true: the address goes to a const pointer.
function reads_address(before) {
	if (before ~ /return &$/) return head ~ /^const /
	if (before ~ /= &$/) return before ~ /^[\t ]*const /
	return match(before, /[a-z_]+\(&$/) && substr(before, RSTART, RLENGTH - 2) in reader
}

function writes(before, after) {
	if (after ~ /^ *([-+*\/%&|^]|<<|>>)?=[^=]/ || after ~ /^(\+\+|--)/ || before ~ /(\+\+|--|mem(set|cpy|move)\()$/) return 1
	return before ~ /(^|[^&])&$/ && !reads_address(before)
}

BEGIN { layer["core"] = 1; layer["replication"] = 2; layer["locks"] = 3; layer["messages"] = 4; layer["agent"] = 5 }

reading == "symbols" {
	file = $1
	sub(/\.o:.*/, ".c", file)
	sub("^" build "/", "", file)
	if ($(NF - 1) != "U") home[$NF] = module_of(file)
	else calls[file " " $NF]
	next
}

reading == "headers" {
	if (match($0, /[a-z_]+\(const /)) reader[substr($0, RSTART, RLENGTH - 7)]
	next
}

reading == "structure" {
	if (/^struct agent \{/) section = "core"
	if (/^}/) section = ""
	if (section && match($0, /^\t\/\* [a-z]+ \*\/$/)) section = substr($0, 5, RLENGTH - 7)
	if (section && match($0, /[a-z_]+;/)) owner[substr($0, RSTART, RLENGTH - 1)] = section
	next
}

/^[a-z].*\(/ { head = $0 }
{
	module = module_of(FILENAME)
	sub(/\/\*.*/, "")
	for (at = 1; match(substr($0, at), /(^|[^a-z_>.])a->[a-z_]+/); at = start + 3) {
		start = at + RSTART - 1 + index(substr($0, at + RSTART - 1), "a->") - 1
		member = substr($0, start + 3, at + RSTART + RLENGTH - 1 - start - 3)
		if (member in owner && owner[member] != module && writes(substr($0, 1, start - 1), behind($0, start)))
			print FILENAME ":" FNR ": " module " writes " member " of " owner[member]
	}
}

END {
	for (call in calls) {
		split(call, part, " ")
		module = module_of(part[1])
		if (part[2] in home && layer[home[part[2]]] > layer[module])
			print part[1] ": " module " calls " part[2] "() of " home[part[2]]
	}
}
