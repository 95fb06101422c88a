/* SPDX-License-Identifier: Apache-2.0 */
/*
 * paxshm_mpi: cluster-wide locks for the ranks of an MPI program, under any launcher and without an installed agent.
 *
 *	paxshm_session *s;
 *	if (paxshm_mpi_open(MPI_COMM_WORLD, &s) < 0) {
 *		fprintf(stderr, "%s\n", paxshm_open_reason());
 *		MPI_Abort(MPI_COMM_WORLD, 1);
 *	}
 *	...                                    // paxshm_lock(s, "catalogue") and all other calls
 *	paxshm_mpi_close(MPI_COMM_WORLD, s);
 *
 * The program compiles these functions with its own MPI (version 3 or newer), so libpaxshm depends on none.
 * paxshm_mpi_open(3) has the full contract.
 */
#ifndef PAXSHM_MPI_H
#define PAXSHM_MPI_H

#include <errno.h>
#include <mpi.h>
#include <paxshm.h>

/* Not part of the interface: the context of a struct paxshm_group, and its two functions. */
struct paxshm_mpi_context {
	MPI_Comm ranks, nodes;
	MPI_Request request;
};

#ifdef __cplusplus
#define PAXSHM_MPI_CONTEXT(p) static_cast<paxshm_mpi_context *>(p)
#define PAXSHM_MPI_NO_OPTIONS nullptr
#else
#define PAXSHM_MPI_CONTEXT(p) (p)
#define PAXSHM_MPI_NO_OPTIONS NULL
#endif

static inline int paxshm_mpi_begin_max(void *context, int among, int32_t *values, int count)
{
	struct paxshm_mpi_context *c = PAXSHM_MPI_CONTEXT(context);
	MPI_Comm comm = among == PAXSHM_AMONG_NODES ? c->nodes : c->ranks;

	return MPI_Iallreduce(MPI_IN_PLACE, values, count, MPI_INT32_T, MPI_MAX, comm, &c->request) ? -1 : 0;
}

static inline int paxshm_mpi_test(void *context)
{
	struct paxshm_mpi_context *c = PAXSHM_MPI_CONTEXT(context);
	int done = 0;

	return MPI_Test(&c->request, &done, MPI_STATUS_IGNORE) ? -1 : done != 0;
}

/* Opens a session on every rank of the intracommunicator `comm`, and starts agents if the ranks find none. The call is
 * collective. Returns what paxshm_group_open() returns: 0 on all ranks, or the same negative errno on all. */
PAXSHM_MUST_CHECK static inline int paxshm_mpi_open(MPI_Comm comm, paxshm_session **ret_session)
{
	struct paxshm_mpi_context context = { comm, MPI_COMM_NULL, MPI_REQUEST_NULL };
	struct paxshm_group group = PAXSHM_INIT(group);
	MPI_Comm node;
	int local = 0, rc;

	if (MPI_Comm_rank(comm, &group.rank) ||
	    MPI_Comm_split_type(comm, MPI_COMM_TYPE_SHARED, 0, MPI_INFO_NULL, &node) || MPI_Comm_rank(node, &local) ||
	    MPI_Comm_free(&node) || MPI_Comm_split(comm, local == 0 ? 0 : MPI_UNDEFINED, 0, &context.nodes))
		return -ECOMM;
	group.node = -1;
	if (local == 0) {
		MPI_Comm_rank(context.nodes, &group.node);
		MPI_Comm_size(context.nodes, &group.nodes);
	}
	group.begin_max = paxshm_mpi_begin_max;
	group.test = paxshm_mpi_test;
	group.context = &context;
	rc = paxshm_group_open(ret_session, &group, PAXSHM_MPI_NO_OPTIONS);
	if (local == 0)
		MPI_Comm_free(&context.nodes);
	return rc;
}

/* Closes the session, and stops the agents that paxshm_mpi_open() started. The call is collective over the same
 * communicator, and comes before MPI_Finalize(). Returns what paxshm_group_close() returns. */
static inline int paxshm_mpi_close(MPI_Comm comm, paxshm_session *s)
{
	struct paxshm_mpi_context context = { comm, MPI_COMM_NULL, MPI_REQUEST_NULL };
	struct paxshm_group group = PAXSHM_INIT(group);

	group.begin_max = paxshm_mpi_begin_max;
	group.test = paxshm_mpi_test;
	group.context = &context;
	return paxshm_group_close(s, &group);
}

#undef PAXSHM_MPI_CONTEXT
#undef PAXSHM_MPI_NO_OPTIONS

#endif
