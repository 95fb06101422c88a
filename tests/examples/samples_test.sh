#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Compiles every C sample of docs/c.md and of the manual's section 3, with warnings as errors, and runs the counter of
# paxshm_value(3). A sample without main() becomes the body of one.
# shellcheck disable=SC2016,SC2086
. tests/common.sh
make_work
cd "$work" || exit 1

# The samples may use these names without declaring them.
cat >context.h <<'END'
extern paxshm_session *s;
extern char key[];
void fill(const char *), connect_to(const char *), work_on(int64_t);
void mark_table_stale(void), mark_table_current(void), read_input_and_table(void);
void read_table(void), solve(void);
void repair_catalogue(uint64_t), update_catalogue(uint64_t), work_and_release(paxshm_lock_handle *, int);
int table_is_current(void), build_table(int);
END
{
	printf '#include <%s.h>\n' err errno paxshm stdio string && cat context.h
	echo 'void check(int, const char *);'
} >guide.h
{
	printf '#include <%s.h>\n' err errno fcntl inttypes paxshm poll stdio stdlib string sys/stat sys/wait time unistd
	cat context.h - <<-'END'
		extern paxshm_lock_handle *blocks[];
		extern int rc, n;
	END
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

cat >task.c <<'END'
#include "manual.h"
paxshm_session *s;
__attribute__((constructor)) static void begin(void) { if (paxshm_open(&s, NULL) < 0) abort(); }
void work_on(int64_t piece) { printf("%" PRId64 "\n", piece); }
END
${CC:-cc} -I"$top/lib" task.c manual-paxshm_value.3-1.o "$BUILD/libpaxshm.a" -pthread -o task || exit 1
"$BUILD/paxcluster" run -- sh -ec 'unset SLURM_ARRAY_JOB_ID; export PAXSHM_SOCKET=$PAXSHM_SOCKET_1
	for array in 7 7 8; do SLURM_ARRAY_JOB_ID=$array ./task >>pieces.$array; done
	! ./task' >out 2>&1 || fail "the counter must work in an array, and fail elsewhere: $(cat out)"
for array in 7 8; do
	seq 0 999 | cmp -s - pieces.$array || fail "array $array has not done each piece once"
done
exit $bad
