/* backup.h - BGSAVE, SAVE and LASTSAVE: write the kept keys of a running node to the file `dbfilename`.
 *
 * A backup is a reader of the journal (core/journal.h). A thread writes its frames until the walk ends. So
 * the file has the kept keys and the libraries of that moment, nothing forks, and no worker waits for the
 * disk. The previous backup is replaced only when the new one is complete and synced (backup_file.h).
 *
 * `corral backup` reads the same frames over the network (backup_stream.c). A node has one backup at a time.
 */
#ifndef CORRAL_JOURNAL_BACKUP_H
#define CORRAL_JOURNAL_BACKUP_H

#include "server/core/state.h"

/* Returns false if memory is short. */
bool backup_init(struct server *server);
/* Ends a backup that is not complete, and removes its file. Call it after the workers have ended. */
void backup_stop(struct server *server);
void backup_free(struct server *server);

/* ---- CORRAL BACKUP ---- */

enum backup_phase { BACKUP_WALKS, BACKUP_WALKED, BACKUP_COMPLETE };
enum { BACKUP_PAUSE_MAX_MS = 1000 };

/* These end the backup of a client that has disconnected, or is silent. Worker 0 calls the second one. */
void backup_stream_leave(struct server *server, const struct session *session);
void backup_stream_tick(struct server *server, instant steady);

#endif
