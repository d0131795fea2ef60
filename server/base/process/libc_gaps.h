/* libc_gaps.h - system calls for which glibc has a function, but musl may not. */
#ifndef CORRAL_LIBC_GAPS_H
#define CORRAL_LIBC_GAPS_H

#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef __GLIBC__
#define close_range(...) syscall(SYS_close_range, __VA_ARGS__)
#define renameat2(...)   ((int)syscall(SYS_renameat2, __VA_ARGS__))
#endif

#ifndef RENAME_NOREPLACE
#define RENAME_NOREPLACE 1
#define RENAME_EXCHANGE  2
#endif

#endif
