/* backup.h - BGSAVE, SAVE and LASTSAVE: write the kept keys of a running node to the file `dbfilename`.
 *
 * A backup is a reader of the journal (core/journal.h). A thread writes its frames until the walk ends. So
 * the file has the kept keys and the libraries of that moment, nothing forks, and no worker waits for the
 * disk. The previous backup is replaced only when the new one is complete and synced. */
#ifndef CORRAL_JOURNAL_BACKUP_H
#define CORRAL_JOURNAL_BACKUP_H

#include "server/core/state.h"

/* Returns false if memory is short. */
bool backup_init(struct server *server);
/* Ends a backup that is not complete, and removes its file. Call it after the workers have ended. */
void backup_stop(struct server *server);
void backup_free(struct server *server);

#endif
