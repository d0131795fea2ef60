/* backup_file.h - creates the file of a backup, and replaces the previous one without losing a last copy.
 *
 * A backup consists of parts, one for each node. A part is the frames of a reader of the journal, and then a
 * FILE_FRAME_COVERAGE (backup_cut.h). Each part has to be replayed into an empty store. Backups of earlier
 * versions have one part, without that frame.
 *
 * The *owner* of a backup is the node that has written it, or `corral backup`. Rules:
 * 1. The given name is always that of the latest backup. If the previous one has another owner, it gets a
 * name with that owner in it. So each owner has one backup in the directory.
 * 2. The owner's previous backup is set aside as NAME.old-TIME if the cluster has begun empty or lost keys
 * since (core/stats/last_loss.h), or if nodes have restarted and the new one has clearly fewer keys. So is a
 * backup that does not name its owner.
 * 3. No file is replaced that is no backup. */
#ifndef CORRAL_JOURNAL_BACKUP_FILE_H
#define CORRAL_JOURNAL_BACKUP_FILE_H

#include <limits.h>

#include "server/base/disk/frame_file.h"
#include "server/journal/backup_cut.h"

/* An earlier backup that has got another name. */
struct backup_moved {
    char path[PATH_MAX];
    const char *reason; /* NULL: there is none */
};

struct backup_file {
    const char *path;
    const char *second_path; /* see backup_file_add_name(); NULL: none */
    const char *remedy;      /* if the path is that of another kind of file */
    struct frame_writer writer;
    struct backup_coverage coverage;
    char owner[BACKUP_NODE_MAX];
    struct backup_moved moved[3]; /* from the given name, from the owner's name, and from that of Redis */
    char why[200];
};

/* These return NULL, or why they have failed. In each case, call frame_writer_close() in the end. */
const char *backup_file_create(struct backup_file *file, const char *path, const char *remedy);
/* A backup avoids the name of Redis's file, but a script may still copy that file after SAVE. So this fails
 * if Redis has written it. If it is a backup, as version 0.2.0 wrote them, it becomes a hard link to the new
 * one. */
const char *backup_file_add_name(struct backup_file *file, const char *redis_path);
/* Call this after the records of each part were appended to `writer`. */
const char *backup_file_end_part(struct backup_file *file, const struct backup_cut *cut);
const char *backup_file_publish(struct backup_file *file);

/* Calls `visit` for each part of a file that has a cut. Returns false if it cannot read the whole file. */
bool backup_file_each_cut(const char *path, void (*visit)(void *arg, const struct backup_cut *cut),
                          void *arg);

#endif
