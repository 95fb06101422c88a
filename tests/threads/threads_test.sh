#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs main.c, whose threads share one session, with a real agent.
# shellcheck disable=SC2016
exec "$BUILD/paxcluster" run -n 1 -- sh -c 'PAXSHM_SOCKET=$PAXSHM_SOCKET_1 exec "$BUILD/threads"'
