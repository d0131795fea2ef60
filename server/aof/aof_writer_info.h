/* aof_writer_info.h - the frame in which a writer of the journal describes itself (FILE_FRAME_OPENED).
 *
 * The process writes one before it appends, when appendfsync changes, when the wall clock is set, and when
 * it stops. A new file has its first one after the frames of the compaction.
 *
 * Records have the times of the writer's clock of items (base/clock.h), which ignores that the wall clock is
 * set. These frames say how the clock of one process relates to that of the next. So a replay sees the same
 * order and the same distances as the writers did.
 *
 *   1   0 for `appendfsync always`, otherwise 1
 *   36  the boot id. Version 0.2.0 ends here
 *   8   each: `process`, `now_ms`, `up_ms` and `ahead_ms`, little-endian. Version 0.3.0 ends here
 *   8   `last_loss_us` */
#ifndef CORRAL_AOF_WRITER_INFO_H
#define CORRAL_AOF_WRITER_INFO_H

#include "protocol/bytes.h"
#include "server/base/machine.h"

struct aof_writer_info {
    bool is_lazy; /* it has committed groups before they were synced */
    char boot[MACHINE_BOOT_ID];
    bool has_clock;        /* the other fields are known */
    uint64_t process;      /* a random number */
    int64_t now_ms;        /* its clock of items */
    int64_t up_ms;         /* the time since the machine was started */
    int64_t ahead_ms;      /* how far Unix time is ahead of `now_ms` */
    uint64_t last_loss_us; /* core/stats/last_loss.h */
};
enum { AOF_WRITER_INFO_BYTES = 1 + MACHINE_BOOT_ID + 5 * 8 };

/* Returns the writer info of this process. */
struct aof_writer_info aof_writer_info_now(uint64_t process, bool is_lazy);
/* Returns the `ahead_ms` that it would have. */
int64_t aof_writer_ahead_ms(void);
void aof_writer_info_put(const struct aof_writer_info *info, uint8_t bytes[AOF_WRITER_INFO_BYTES]);
/* Returns false if the bytes are malformed. */
bool aof_writer_info_take(struct slice bytes, struct aof_writer_info *info);
/* Returns what must be added to the times of one writer to get those of the next. A writer without
 * `has_clock` has Unix times. */
int64_t aof_writer_shift_ms(const struct aof_writer_info *earlier, const struct aof_writer_info *later);

#endif
