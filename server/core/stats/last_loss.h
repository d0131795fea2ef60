/* last_loss.h - remembers when the cluster, or a single node, last began empty or lost kept keys.
 *
 * Each backup records this time. If the next backup has another one, the earlier file may have the only copy
 * of some keys (journal/backup_file.h). Times are in Unix microseconds, and 0 means that none is known.
 *
 * Rules:
 * 1. The time is stored only where the kept keys are: in memory, in the save-file and in the journal. So
 *    whatever destroys all keys also destroys the time, and a restart that keeps them keeps it, too.
 * 2. The nodes of a cluster tell each other their time (command/operator/key_rules_sync.h). The latest wins.
 * 3. Each loss raises the time, even if the clock is behind.
 *
 * Any thread may call these functions. */
#ifndef CORRAL_LAST_LOSS_H
#define CORRAL_LAST_LOSS_H

#include <stdint.h>

/* It begins as zeros. */
struct last_loss {
    _Atomic uint64_t us;
    _Atomic bool has_noted;
};

/* Kept keys may have been lost just now. */
void last_loss_note(struct last_loss *loss, uint64_t now_us);
/* Takes the time of another node, or of the previous process. */
void last_loss_merge(struct last_loss *loss, uint64_t other_us, uint64_t now_us);
/* Returns the time. If none is known, nothing proves that earlier keys have survived, so it becomes `now_us`.
 */
uint64_t last_loss_settle(struct last_loss *loss, uint64_t now_us);

#endif
