/* SPDX-License-Identifier: Apache-2.0 */
/* job_sharing: the socket that the setting `shared` of job_channel.h names. Both of its ends use these functions. */
#ifndef PAXSHM_LIB_JOB_JOB_SHARING_H
#define PAXSHM_LIB_JOB_JOB_SHARING_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

#define JOB_SHARING_NAME_BYTES 64u

#define JOB_SHARING_REQUESTS "?" /* the suffix of the agent's second socket */
#define JOB_SHARING_STARTER "+"  /* that of its socket for lib/names/starter_demand.h */

/* Builds the address in the abstract namespace of unix(7), and returns its length. */
socklen_t job_sharing_address(const char *name, const char *suffix, struct sockaddr_un *ret);

/* Returns a name that only the agent at the path `socket` has. Its second socket moves there when it is full. */
const char *job_sharing_name_of_agent(const char *socket, char ret[JOB_SHARING_NAME_BYTES]);

/* Returns a socket that is bound to the name, or -errno. Such a name serves as a mark that ends with its process. */
int job_sharing_take(const char *name, const char *suffix);
bool job_sharing_is_taken(const char *name, const char *suffix);

/* Returns a connection to a socket of an agent; -ECONNREFUSED: there is none; -EADDRINUSE: another user has the name;
 * or an error of socket(2). */
int job_sharing_connect(const char *name, const char *suffix);

/* Returns whether the peer runs as this user. Both ends check that, because an abstract socket has no permissions. */
bool job_sharing_is_own(int connection);

#endif
