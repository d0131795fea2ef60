/* trace_files.h - finds the traces in directories. */
#ifndef CORRAL_BENCH_SIM_TRACE_FILES_H
#define CORRAL_BENCH_SIM_TRACE_FILES_H

struct trace_files {
    char **paths;
    unsigned count;
};

bool is_directory(const char *path);
/* Adds a file, or the files below a directory in the order of their names. Leaves out hidden files,
 * documentation, and the reports of corral-sim. Prints an error and returns false if a directory cannot be
 * read. */
bool trace_files_add(struct trace_files *, const char *path);
void trace_files_clear(struct trace_files *);

#endif
