/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_card: an LD_PRELOAD library that makes queue pairs report a dead path only after 4 s, as real adapters do. With
 * rdma_rxe they would report it after a tenth of a second.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <infiniband/verbs.h>
#include <string.h>

#define HALF_A_SECOND 17 /* a timeout of 4.096 us x 2^17, which is retried 6 times */

static __typeof__(ibv_modify_qp) *modify;

static int modify_slowly(struct ibv_qp *qp, struct ibv_qp_attr *attr, int mask)
{
	if (mask & IBV_QP_TIMEOUT)
		attr->timeout = HALF_A_SECOND;
	return modify(qp, attr, mask);
}

/* paxshmd loads libibverbs with dlsym(), so this library must intercept that to replace ibv_modify_qp(). */
void *dlsym(void *restrict so, const char *restrict name)
{
	static void *(*real)(void *, const char *);

	if (!real)
		real = (__typeof__(real))dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.2.5");
	if (strcmp(name, "ibv_modify_qp") != 0)
		return real(so, name);
	modify = (__typeof__(modify))real(so, name);
	return (void *)modify_slowly;
}
