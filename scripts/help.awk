# SPDX-License-Identifier: Apache-2.0
#
# make help: lists the targets whose line in a makefile ends with "## GROUP: what it does", by group.

function group(name, heading) {
	printf "%s:\n%s\n", heading, lines[name]
	delete lines[name]
}

/^[a-z][a-z0-9_.-]*:.* ## [a-z]+: / {
	target = substr($0, 1, index($0, ":") - 1)
	text = substr($0, index($0, " ## ") + 4)
	name = substr(text, 1, index(text, ":") - 1)
	line = sprintf("  %-21s  %s\n", target, substr(text, length(name) + 3))
	lines[name] = target == "check-long" ? line lines[name] : lines[name] line
}

END {
	group("first", "Common targets")
	group("build", "Other build targets")
	group("test", "Other tests (tests/list has all of them)")
	group("measure", "Measurements")
	group("package", "Packages (written to build/dist)")
	print "Settings: BUILD=DIR WERROR=1 SAN=address,undefined SAN=thread OPENSSL_PREFIX=DIR WITH=... WITHOUT=..."
	for (name in lines) {
		printf "make help has no group \"%s\":\n%s", name, lines[name] >"/dev/stderr"
		exit 1
	}
}
