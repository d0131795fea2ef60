/* libraries.h - the libraries of functions that FUNCTION LOAD has added, as source code and names.
 *
 * Each worker compiles the libraries for itself (server/script/). It compiles them again after scripts_age()
 * has changed. */
#ifndef CORRAL_LIBRARIES_H
#define CORRAL_LIBRARIES_H

#include <stdatomic.h>

#include "protocol/bytes.h"

struct server;
struct libraries;

enum function_flags { FUNCTION_NO_WRITES = 1, FUNCTION_ALLOW_OOM = 2 }; /* one bit for each name below */
extern const char *const function_flag_names[];                         /* ends with NULL */

struct library_function {
    struct library_function *next;
    char *name, *description; /* `description` is NULL if there is none; both owned */
    unsigned flags;
};

/* A library never changes after it was added. Each user pins it. */
struct library {
    _Atomic uint32_t pins;
    char *name;
    struct slice code; /* stored behind this struct */
    struct library_function *functions;
    unsigned functions_len;
};

struct libraries *libraries_new(void);
void libraries_free(struct libraries **libraries);

/* Creates a library and pins it for the caller. Returns NULL if memory is short. */
struct library *library_new(struct slice name, struct slice code);
bool library_add(struct library *library, const char *name, const char *description, unsigned flags);
void library_unpin(struct library **library);

enum libraries_how {
    LIBRARIES_APPEND,  /* an error if a library of the same name exists */
    LIBRARIES_REPLACE, /* replace libraries of the same names */
    LIBRARIES_FLUSH,   /* remove all other libraries */
};
/* Adds either all libraries or none. Returns false if it adds none, and writes the reason to `why`. The
 * caller keeps its pins. */
bool libraries_add(struct server *server, struct library *const *added, size_t n, enum libraries_how how,
                   char *why, size_t room);
/* Returns the flags of a function, or 0 if it does not exist. */
unsigned libraries_flags(struct server *server, struct slice function);
bool libraries_delete(struct server *server, struct slice name);
void libraries_flush(struct server *server);
/* Gets all libraries and pins them. Returns their number. The caller frees *all. */
size_t libraries_all(struct server *server, struct library ***all);

struct libraries_stats {
    size_t number, functions;
};
struct libraries_stats libraries_stats(struct server *server);

#endif
