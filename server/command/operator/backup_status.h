/* backup_status.h - tells the operator when the last backup succeeded, and whether one has failed or is
 * overdue.
 *
 * Only the option backup-max-age makes a backup overdue, so a node without a schedule raises no alarm. With
 * that option, the node keeps its times in a small file in `dir`. Otherwise, restarts that are more frequent
 * than the backups would hide a schedule that has stopped. */
#ifndef CORRAL_BACKUP_STATUS_H
#define CORRAL_BACKUP_STATUS_H

#include "server/core/state.h"

enum { BACKUP_ADVICE_MAX = 200 };

struct backup_status {
    instant succeeded;      /* Unix time of the last backup; 0: none is known */
    instant expected_since; /* Unix time at which backup-max-age was first set; 0: it is not set */
    int max_age_s;
    bool has_failed, is_overdue;
};

/* Reads the file. Returns false if memory is short. */
bool backup_status_init(struct server *server);
/* Starts a thread that writes the file, if it is outdated. Only one thread may call it. */
void backup_status_tick(struct server *server, instant steady);
/* Brings the file up to date. Call it after the workers have ended. */
void backup_status_stop(struct server *server);
void backup_status_free(struct server *server);

/* Any thread may call these two. The second writes "" if there is no advice. */
struct backup_status backup_status_get(struct server *server);
void backup_status_advice(const struct backup_status *status, char text[BACKUP_ADVICE_MAX]);

#endif
