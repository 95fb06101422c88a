#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Compiles every C sample of docs/c.md and of the manual's section 3, with warnings as errors, and runs the examples of
# paxshm_value(3) and paxshm_fd(3). A sample without main() becomes the body of one.
# shellcheck disable=SC2016,SC2086
. tests/common.sh
make_work
cd "$work" || exit 1

# The samples may use these names without declaring them.
cat >context.h <<'END'
extern paxshm_session *s;
extern char key[];
void fill(const char *), connect_to(const char *), read_table(void);
void repair_catalogue(uint64_t), update_catalogue(uint64_t);
END
{
	printf '#include <%s.h>\n' err errno paxshm stdio string && cat context.h
	echo 'void check(int, const char *);'
} >guide.h
{
	printf '#include <%s.h>\n' paxshm && cat context.h
	echo 'extern int rc;'
} >manual.h

awk '/^```$/ { file = "" } file { print >file } /^```c$/ { file = "guide-" ++n ".sample" }' "$top/docs/c.md"
for page in "$top"/docs/*.3; do
	sed 's/\\-/-/g; s/\\&//g; s/\\e/\\/g' "$page" | awk -v page="${page##*/}" '
		/^\.SH/ { section = $2 }
		/^\.EE/ { file = "" }
		file { print >file }
		/^\.EX/ && section != "SYNOPSIS" { file = "manual-" page "-" ++n ".sample" }'
done
[ -s guide-1.sample ] || fail 'docs/c.md has no sample'

for sample in *.sample; do
	grep -q ');' $sample || continue # commands or output
	compiler=${CC:-cc} source=${sample%.sample}.c
	if grep -q MPI_ $sample; then
		has_programs "$sample" mpicc || continue
		compiler='mpicc -include paxshm_mpi.h'
	fi
	if grep -q '^int main' $sample; then
		cp $sample $source
	else
		printf '#include "%s.h"\nint main(void)\n{\n#include "%s"\n}\n' ${sample%%-*} $sample >$source
	fi
	$compiler -O2 -Wall -Wextra -Wpedantic -Werror -I"$top/lib" -c $source || fail "$sample does not compile"
done

for example in numbers blocks; do
	${CC:-cc} -Wall -Wextra -Wpedantic -Werror -I"$top/lib" "$top/docs/examples/$example.c" "$BUILD/libpaxshm.a" -pthread -o $example ||
		exit 1
done
"$BUILD/paxcluster" run -- sh -ec 'unset SLURM_ARRAY_JOB_ID; export PAXSHM_SOCKET=$PAXSHM_SOCKET_1
	for array in 7 7 8; do SLURM_ARRAY_JOB_ID=$array ./numbers >>pieces.$array; done
	! ./numbers' >out 2>&1 || fail "the counter must work in an array, and fail elsewhere: $(cat out)"
for array in 7 8; do
	seq 0 999 | cmp -s - pieces.$array || fail "array $array has not done each piece once"
done

# The first block is locked until the program has done all others.
echo 'touch held; until [ "$(wc -l <order)" = 7 ]; do sleep 0.1; done' >holder && : >order
"$BUILD/paxcluster" run -- sh -ec 'PAXSHM_SOCKET=$PAXSHM_SOCKET_2 "$0" lock block.0 -- sh holder &
	until [ -e held ]; do sleep 0.1; done
	PAXSHM_SOCKET=$PAXSHM_SOCKET_1 timeout 60 ./blocks >order' "$BUILD/paxctl" >out 2>&1 || fail "blocks has failed: $(cat out)"
[ "$(sort order)" = "$(seq -f 'block %g' 0 7)" ] || fail "blocks has not done each block once: $(cat order)"
exit $bad
