/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wire: delays every IPv4 packet between the processes that paxbench starts.
 *
 * paxbench moves into a network namespace of its own. There a route leads 127.0.0.0/8 into a TUN device, and a delayer
 * writes each packet back after the delay. No program knows of it, so it delays all links alike, also those that are
 * open already, and those to addresses that a program learns at run time. It needs no privilege where users may make
 * namespaces and open /dev/net/tun.
 */
#ifndef PAXSHM_BENCH_PEERS_WIRE_H
#define PAXSHM_BENCH_PEERS_WIRE_H

#include "bench/harness/worker.h"

/* Moves paxbench into a new network namespace for good, before any server starts. On failure nothing has changed. */
bool wire_open(char ret_why[WORKER_WHY]);

/* Delays packets until wire_stop(), by polling on this core. Returns 0, or prints an error and returns -errno. */
int wire_start(uint64_t delay_ns, int core);
void wire_stop(void);

#endif
