# SPDX-License-Identifier: Apache-2.0
#
# Reads the Fortran modules, and writes two programs that must print the same: layout.c takes each constant, and the
# size, offset and width of each field, from paxshm.h; layout.f90 has copies of the modules' declarations.

function both(label, c, fortran) {
	c_lines = c_lines sprintf("\tprintf(\"%s %%ld\\n\", (long)(%s));\n", label, c)
	f_lines = f_lines sprintf("print '(a, 1x, i0)', '%s', &\n%s\n", label, fortran)
}

function address(variable) {
	return "transfer(c_loc(" variable "), 0_c_intptr_t)"
}

$2 == "parameter" && $4 ~ /^PAXSHM_/ {
	declarations = declarations $0 "\n"
	both($4, $4 ~ /^PAXSHM_E[A-Z][A-Z]/ ? "-" substr($4, 8) : $4, $4)
}

/^  type, bind\(c\) :: struct_/ {
	type = $4
	struct = "struct paxshm_" substr(type, 8)
	variable = "a_" type
	variables = variables "type(" type "), target :: " variable "\n"
	both(type, "sizeof(" struct ")", "c_sizeof(" variable ")")
}

type { declarations = declarations $0 "\n" }

type && /^    / {
	field = $3
	sub(/\(.*/, "", field)
	both(type "." field, "offsetof(" struct ", " field ")", address(variable "%" field) " - &\n" address(variable))
	both(type "." field, "sizeof(((" struct " *)0)->" field ")", "c_sizeof(" variable "%" field ")")
}

/^  end type/ { type = "" }

END {
	print "#include <errno.h>\n#include <paxshm.h>\n#include <stdio.h>\nint main(void)\n{\n" c_lines "}" >"layout.c"
	print "use iso_c_binding\n" declarations variables f_lines "end" >"layout.f90"
}
