#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs real tools under paxctl once. Each is killed half way, then cancelled half way, and then repeated with the same
# line, which must yield the whole output. A tool that is missing is skipped.
# shellcheck disable=SC2016,SC2317
set -u

. tests/common.sh
in_cluster
export SHELL=/bin/sh no_proxy=127.0.0.1 GIT_CONFIG_GLOBAL=/dev/null UV_OFFLINE=1 UV_NO_CACHE=1 UV_NO_CONFIG=1
unset MAKEFLAGS MAKELEVEL

# The program `pause` is the half way point: while the file `limit` exists, it reports that and waits. The program
# `halves FILE` prints that file, and pauses in its middle.
before_case() {
	mkdir bin source && seq 200000 >source/a && seq 200001 400000 >source/b
	export PATH="$PWD/bin:$PATH" HERE="$PWD"
	printf '#!/bin/sh\nwhile [ -e "$HERE/limit" ]; do : >"$HERE/paused"; sleep 0.05; done\n' >bin/pause
	printf '#!/bin/sh\n%s\n' 'n=$(($(wc -c <"$1") / 2)); head -c $n "$1"; pause; tail -c +$((n + 1)) "$1"' >bin/halves
	chmod +x bin/*
}

has_partial() { [ -e paused ] && [ -n "$(find "$1" -type f -size +0 | head -n 1)" ]; }

# survives OUTPUT LINE CHECK
survives() {
	saved=$(dirname "$1")/.paxshm-once/$(basename "$1").partial
	: >limit
	for signal in KILL TERM; do
		rm -f paused
		JOB=$work paxctl once "$1" -c "$2" >$signal.log 2>&1 &
		attempt=$!
		[ $signal = KILL ] || until_true 'the first output is set aside' test -e "$saved-1"
		until_true "half of the output before SIG$signal" has_partial "$1" || cat $signal.log
		if [ $signal = KILL ]; then kill_job "$work"; else signal_job "$work" TERM; fi
		! wait $attempt 2>/dev/null || fail "success after SIG$signal"
		until_true "the end after SIG$signal" job_is_gone "$work"
	done
	rm limit
	status 'the repetition' 0 paxctl once "$1" -c "$2"
	status 'the output' 0 sh -c "$3"
	[ ! -e "$saved-1" ] && [ ! -e "$saved-2" ] || fail 'a partial output is left'
	status 'finished work' 0 paxctl --socket none once "$1" -- false
}

test_make() {
	has_programs make make || return
	printf 'index: source/a\n\thalves $< >$@\n.PRECIOUS: index\n' >Makefile
	survives index 'make index' 'cmp index source/a'
}

test_wget() {
	has_programs wget wget || return
	python3 -uc 'import http.server as h, os, subprocess
class Handler(h.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", os.path.getsize("source/a"))
        self.end_headers()
        subprocess.Popen(["halves", "source/a"], stdout=self.connection)
server = h.HTTPServer(("127.0.0.1", 0), Handler)
server.shutdown_request = server.close_request  # the child still writes
print(server.server_port)
server.serve_forever()' >port 2>server.log &
	server=$!
	until_true 'the server' test -s port
	survives download "wget -q http://127.0.0.1:$(cat port)/download" 'cmp download source/a'
	kill $server
}

# The remote shell runs the sender here, and pauses its stream.
test_rsync() {
	has_programs rsync rsync || return
	printf '#!/bin/sh\nshift\n"$@" | { stdbuf -o0 head -c 600000; pause; cat; }\n' >bin/remote
	chmod +x bin/remote
	survives copy 'rsync -a --partial --blocking-io -e remote here:source/ copy' 'diff -r -x .paxshm-done source copy'
}

test_tar() {
	has_programs tar tar || return
	tar -cf archive --transform s/source/tree/ source
	survives tree 'halves archive | tar -xf -' 'diff -r -x .paxshm-done source tree'
}

# A filter pauses the checkout of the second file.
test_git() {
	has_programs git git || return
	echo 'b filter=slow' >source/.gitattributes
	(cd source && git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm test)
	survives clone "git clone -q -c filter.slow.smudge='pause; cat' source clone" \
		'diff -r -x .git -x .paxshm-done source clone && git -C clone fsck'
}

# uv reads its requirements from a pipe that pauses, when the environment exists and still lacks the package.
test_uv() {
	has_programs uv uv || return
	mkdir -p wheel/sample-1.dist-info && echo 'whole = True' >wheel/sample.py
	printf 'Metadata-Version: 2.1\nName: sample\nVersion: 1\n' >wheel/sample-1.dist-info/METADATA
	printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >wheel/sample-1.dist-info/WHEEL
	: >wheel/sample-1.dist-info/RECORD
	(cd wheel && python3 -m zipfile -c ../sample-1-py3-none-any.whl ./*)
	echo ./sample-1-py3-none-any.whl >requirements
	survives .venv 'uv venv && halves requirements | uv pip install -p .venv -r -' \
		'.venv/bin/python -c "from sample import whole"'
}

run_cases
