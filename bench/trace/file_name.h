/* file_name.h - what the name of a file says about its content. */
#ifndef CORRAL_BENCH_TRACE_FILE_NAME_H
#define CORRAL_BENCH_TRACE_FILE_NAME_H

/* With ".lis", this is true for a.lis and A.LIS.xz. */
bool file_has_extension(const char *path, const char *extension);
/* Returns false for the files that come with traces: hidden files, documentation, checksums and programs. */
bool file_may_be_trace(const char *path);

#endif
