/* disk.h - what the wrappers of files share. wrap_disk.c has the functions. */
#ifndef CORRAL_SIM_DISK_H
#define CORRAL_SIM_DISK_H

#include <sys/types.h>

/* A full disk still takes bytes that replace others. The log is elsewhere. */
bool disk_has_room(int fd, off_t at, size_t len);
/* So many bytes of this file survive a power cut. */
void disk_note_synced(int fd, off_t size);

#endif
