/* set_aside.h - keeps a file that a node would otherwise remove or replace, because it has kept keys. */
#ifndef CORRAL_SET_ASIDE_H
#define CORRAL_SET_ASIDE_H

/* Gives the file the name `aside` in the same folder, and syncs the folder. An earlier file of that name is
 * not replaced, but gets the ending .1, .2 and so on. With `stays`, the file also keeps its present name.
 * Returns false on failure, with the reason in errno. */
bool file_set_aside(const char *path, const char *aside, bool stays);
/* Returns true if these are two names of one file. */
bool file_is_same(const char *path, const char *other);

#endif
