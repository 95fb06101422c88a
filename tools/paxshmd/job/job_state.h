/* SPDX-License-Identifier: Apache-2.0 */
/* job_state: the state of `paxshmd --job` on one node. Used by: job.c and job_start.c. */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_JOB_STATE_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_JOB_STATE_H

#include "lib/job/job_settings.h"
#include "tools/paxshmd/job/channel.h"
#include "tools/paxshmd/job/clients.h"
#include "tools/paxshmd/job/departure.h"
#include "tools/paxshmd/job/file_locks.h"
#include "tools/paxshmd/job/wind_down.h"
#include "tools/paxshmd/keeper/starter_guard.h"
#include "tools/paxshmd/parent/keeper_child.h"
#include "tools/paxshmd/pool/pool_member.h"

struct job {
	struct channel channel;
	int signal_fd, directory_fd;
	bool terminated; /* This process has got SIGTERM. */
	struct job_settings settings;
	struct config config;
	struct keeper_child keeper;
	struct starter_guard starter;
	struct { /* Programs ask for the starter here (lib/names/starter_demand.h); -1: closed. */
		int listen_fd, asker_fd;
	} demand;
	struct clients clients;
	struct departure departure;
	struct wind_down wind_down;
	struct file_locks files;
	bool is_ready, lacks_home;
	struct pool_member *member; /* NULL: the job has a cluster of its own */
};

#endif
