/* library.h - loads shared libraries only when they are needed, because they use memory.
 * A module that uses such a library has a struct with pointers to the functions that it calls. Their names
 * are in a list, from which the struct is filled. */
#ifndef CORRAL_LIBRARY_H
#define CORRAL_LIBRARY_H

#include <stdbool.h>
#include <stddef.h>

struct loaded_function {
    const char *name;
    void **at; /* the pointer that gets the function's address */
};

enum { LIBRARY_ERROR_MAX = 256 };

struct library_file {
    const char *name, *need; /* for example "TLS needs OpenSSL (on Debian: libssl3)" */
    const struct loaded_function *functions;
    size_t len;
    bool (*start)(void); /* called after the functions were found; may be NULL */
    bool tried;
    char why[LIBRARY_ERROR_MAX];
};

/* Loads the library when it is called for the first time. Returns NULL, or why the library cannot be used. If
 * the file does not exist, the reason begins with `need`. */
const char *library_missing(struct library_file *file);

#endif
