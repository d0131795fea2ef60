/* backup_inside.h - what backup.c and backup_stream.c share. */
#ifndef CORRAL_JOURNAL_BACKUP_INSIDE_H
#define CORRAL_JOURNAL_BACKUP_INSIDE_H

#include <limits.h>

#include "server/core/post.h"
#include "server/journal/backup.h"
#include "server/journal/core/journal.h"

enum { BACKUP_WHY_MAX = 200 };

/* The state of CORRAL BACKUP. */
struct backup_stream {
    _Atomic post_address client;   /* from BEGIN until it has reported the result. 0: none */
    struct journal_reader *reader; /* NULL: the client has got all frames */
    instant began, heard;          /* on the steady clock */
    bool has_walked, has_cut, is_finished;
    uint64_t drops;     /* see store_hurry_drops() */
    size_t frames_left; /* up to the cut */
    int64_t cut_unix_ms;
    uint64_t keep_set_us;             /* key_rules_keep_set_us() before the rights were checked for BEGIN */
    instant pause_began, pause_until; /* 0 ms: there is no pause */
    int64_t longest_pause_ms;
};

struct backup {
    struct server *server;
    /* Held while a worker begins a backup, looks at `thread`, or uses `stream`. It is taken inside the gate.
     */
    pthread_mutex_t starting;
    struct backup_stream stream;
    pthread_t thread;
    bool has_thread;
    /* While a backup runs, only its thread uses these. */
    char path[PATH_MAX];
    char redis_path[PATH_MAX]; /* dbfilename, if it names a file of Redis; otherwise empty */
    bool needs_all_keys;       /* the client uses `port`, where the cluster is one server */
    struct journal_reader *reader;

    /* Protects the other fields. The journal may be locked first, so do not call it with this lock. */
    pthread_mutex_t lock;
    pthread_cond_t woken;
    bool is_writing, has_news, must_stop;
    post_address saver;       /* the client whose SAVE waits. 0: none */
    char why[BACKUP_WHY_MAX]; /* the last SAVE or BGSAVE has failed; empty if it has not */
};

/* Returns NULL, or the error if no backup can begin now. The caller holds `starting`. */
const char *backup_refusal(struct server *server);
/* Returns a reader with a walk, or NULL if memory is short. */
struct journal_reader *backup_subscribe(struct server *server, void (*wake)(void *arg));
/* Updates what INFO and LASTSAVE show. `unix_ms` is the moment that the backup shows; 0: it has failed. */
void backup_note_result(struct server *server, int64_t unix_ms, int64_t took_ms);

#endif
