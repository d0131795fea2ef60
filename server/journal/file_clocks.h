/* file_clocks.h - converts the times in a journal's file to this process's clock (aof/aof_writer_info.h). */
#ifndef CORRAL_FILE_CLOCKS_H
#define CORRAL_FILE_CLOCKS_H

#include "server/journal/replay.h"

struct file_clocks {
    struct file_clock {
        uint64_t from; /* it applies to the frames behind this place in the file */
        struct replay_clock clock;
    } * all;
    size_t len, next;
};

/* Reads the writer info in the file, up to its end or its first fault. Returns false if memory is short. */
bool file_clocks_read(struct file_clocks *clocks, int fd);
/* Call it before each frame is replayed, in their order. `end` is the place behind the frame. */
void file_clocks_apply(struct file_clocks *clocks, uint64_t end, struct replay *replay);
void file_clocks_free(struct file_clocks *clocks);

#endif
