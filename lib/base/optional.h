/* SPDX-License-Identifier: Apache-2.0 */
/*
 * optional: loads a library on first use, so that a program also starts on a node that lacks it. dlopen(3) searches the
 * program's run path too. A library is never unloaded. Only one thread may use it.
 *
 * Used by: the programs, and never by libpaxshm.
 */
#ifndef PAXSHM_LIB_BASE_OPTIONAL_H
#define PAXSHM_LIB_BASE_OPTIONAL_H

#include <dlfcn.h>
#include <stdio.h>

struct optional {
	const char *soname;
	const char *newest; /* the most recent function that we call; a library that has it has all the others */
	void *handle;       /* NULL until the library has proved usable */
	char why[400];
};

/* Loads the library if necessary. Returns NULL, or a text that says why it is unusable and what to do. */
static inline const char *optional_load(struct optional *o)
{
	if (o->handle)
		return NULL;
	void *handle = dlopen(o->soname, RTLD_NOW | RTLD_LOCAL);

	if (handle && dlsym(handle, o->newest)) {
		o->handle = handle;
		return NULL;
	}
	snprintf(o->why, sizeof(o->why), "%s cannot be opened here: install it, or set LD_LIBRARY_PATH (%.200s)",
		 o->soname, dlerror());
	return o->why;
}

/* Yields a function of a loaded library, with the type that its header declares. */
#define OPTIONAL_FUNCTION(library, name) \
	({ \
		static __typeof__(name) *found_; \
		found_ ? found_ : (found_ = dlsym((library).handle, #name)); \
	})

#endif
