/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount_table: reads a mountinfo file of /proc, one mount at a time. proc(5) describes the fields. getmntent(3) would
 * lack the id, the device and the root.
 */
#ifndef PAXSHM_LIB_FILE_MOUNT_TABLE_H
#define PAXSHM_LIB_FILE_MOUNT_TABLE_H

#include <stdio.h>
#include <sys/types.h>
#include <time.h>

/* The texts are unescaped. */
struct mount_entry {
	int id;
	dev_t device;
	const char *root;          /* the directory of the file system that the mount shows */
	const char *point;         /* where it shows it */
	const char *options;       /* of this mount, such as "ro,noatime" */
	const char *type;          /* with the subtype of FUSE, which statfs(2) lacks */
	const char *source;        /* may be empty */
	const char *super_options; /* of the file system, such as "rw,vers=4.2" */
	bool is_shared, is_slave;  /* its propagation, as in mount_namespaces(7); a mount may be both */
};

struct mount_table {
	FILE *file;
	char *line;
	size_t size;
	struct mount_entry entry;
};

/* A file that cannot be opened counts as an empty table. */
struct mount_table mount_table_open(const char *mountinfo);
void mount_table_close(struct mount_table *table);

/* Returns the next mount, or NULL at the end. It is valid until the next call. Malformed lines are skipped. */
const struct mount_entry *mount_table_next(struct mount_table *table);

/* The table can have thousands of lines, so a process keeps a copy for the rest of the second in which it has read it.
 * One thread at a time has that copy. There is no mutex, which fork() could leave locked. */
struct mount_list {
	time_t second;
	size_t n;
	struct listed_mount {
		struct mount_entry entry;
		char *line; /* has the entry's texts */
	} *mounts;
};

/* Reads the table of the calling thread. Returns NULL if it is unreadable, or if memory is short. */
struct mount_list *mount_list_read(void);
/* Takes the copy, or returns NULL if there is none of this second. It may lack a mount that has just appeared. */
struct mount_list *mount_list_take(void);
/* Makes a list the copy that the process keeps. It accepts NULL. */
void mount_list_keep(struct mount_list *list);

#endif
