#include "server/tool/restore.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/disk/frame_file.h"
#include "server/base/escape.h"
#include "server/command/dump/dump.h"
#include "server/journal/core/record.h"
#include "server/journal/replay.h"
#include "server/nodes/loss/aside.h"
#include "server/save/saved.h"
#include "server/tool/import/item_transfer.h"

const char restore_usage[] =
    "usage: corral restore <file>... [--replace] [--check] [--kind=K]\n\n"
    "Stores the keys and the functions of a backup that BGSAVE or SAVE has written. Keys that have expired\n"
    "since then are left out. For a cluster, name the files of all its nodes. The program needs as much\n"
    "memory as the keys of the largest file.\n\n"
    "For a directory in which a node has set lost keys aside, it reads all these files. If\n"
    "several have the same key, the node's own copy wins over a replica, and then the latest file.\n\n"
    "  --replace  also overwrites keys and libraries that the node has already\n"
    "  --check    only reads the files, and needs no node\n"
    "  --kind=K   reads only the files of this kind from a directory: own, unconfirmed or replica\n\n"
    "The command ends with 1 if a file is damaged, or if a key was not stored.\n";

enum { KEYS_AT_ONCE = 64, BYTES_AT_ONCE = 1 << 20, ERRORS_SHOWN = 10 };

struct restoring {
    struct side side;
    bool replaces, only_checks;
    const char *kind;          /* NULL: all files of a directory */
    bool has_read, has_unread; /* some file */
    char *keep;                /* the node's option. NULL: it is not known */
    struct replay *file;
    unsigned db;
    uint64_t keys, libraries;
    uint64_t existing, refused, unkept;
};

/* ---- reading a file ---- */

/* Returns NULL, or why the file cannot be used. The last frames of a journal may be torn. */
static const char *apply_frames(struct frame_reader *reader, struct replay *replay)
{
    enum frame_file_status status;
    enum replay_status applied;
    struct file_frame frame;

    while ((status = frame_reader_next(reader, &frame)) == FRAME_FILE_OK) {
        if (frame.kind == FILE_FRAME_RECORDS && (applied = replay_frame(replay, frame.bytes)) != REPLAY_OK)
            return replay_status_text(applied);
    }
    if (status != FRAME_FILE_END && (status != FRAME_FILE_TORN || reader->use != FRAME_FILE_JOURNAL))
        return frame_file_status_text(status);
    return replay_report(replay).walks ? "it is not complete" : NULL;
}

/* Returns NULL after it has printed an error. */
static struct replay *read_file(const char *path)
{
    uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const char *why = fd < 0 ? strerror(errno) : NULL;
    struct replay *replay = NULL;
    enum frame_file_status status;
    struct frame_reader reader;

    if (fd >= 0) {
        if ((status = frame_reader_open(&reader, fd)) != FRAME_FILE_OK)
            why = frame_file_status_text(status);
        else if ((replay = replay_begin_apart(memory, false)) == NULL)
            why = strerror(ENOMEM);
        else
            why = apply_frames(&reader, replay);
        frame_reader_free(&reader);
        close(fd);
    }
    if (why != NULL) {
        fprintf(stderr, "corral: cannot restore %s: %s\n", LOG_STRING(path), why);
        replay_end(&replay);
    }
    return replay;
}

/* ---- sending ---- */

static void note_reply(struct restoring *r, const char *what, struct slice name, uint64_t *stored)
{
    redisReply *reply = side_receive(&r->side);

    if (reply == NULL)
        side_end(&r->side, "the connection broke", r->side.why);
    if (reply->type != REDIS_REPLY_ERROR)
        ++*stored;
    else if (strncmp(reply->str, "BUSYKEY", 7) == 0 || strncmp(reply->str, "ERR Library '", 13) == 0)
        r->existing++;
    else if (r->refused++ < ERRORS_SHOWN)
        fprintf(stderr, "corral: the %s \"%s\" was refused: %s\n", what, LOG_TEXT(name),
                LOG_STRING(reply->str));
    freeReplyObject(reply);
}

static void send_library(struct restoring *r, const struct library *library)
{
    const char *argv[] = {"FUNCTION", "LOAD", "REPLACE", (const char *)library->code.data};
    size_t lens[] = {8, 4, 7, library->code.len};

    if (!r->replaces) {
        argv[2] = argv[3];
        lens[2] = lens[3];
    }
    side_send(&r->side, r->replaces ? 4 : 3, argv, lens);
    note_reply(r, "library", slice_of(library->name), &r->libraries);
}

/* The files of a cluster's nodes all have the same libraries, so existing ones are no failure. */
static void send_libraries(struct restoring *r)
{
    struct slice all = replay_libraries(r->file);
    uint64_t existing = r->existing;
    struct library *library;

    while ((library = saved_next_library(&all)) != NULL) {
        if (r->only_checks)
            r->libraries++;
        else
            send_library(r, library);
        library_unpin(&library);
    }
    r->existing = existing;
}

/* Returns false if the key has expired. */
static bool read_item(struct exec *x, struct slice name, struct out *payload, uint8_t *tags,
                      struct item *item)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_tags numbers;
    struct store_edit edit;

    out_clear(payload, BYTES_AT_ONCE);
    if (!dump_put(x, &key, payload))
        return false;
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    store_edit_tags(&edit, &numbers);
    *item = (struct item){.payload = {payload->data, payload->len},
                          .flags = edit.flags,
                          .tags = {tags, numbers.len * RECORD_TAG_BYTES},
                          .left_ms = edit.expires.ms != 0 ? since(edit.expires, x->now).ms : 0};
    store_edit_end(&edit);
    for (unsigned i = 0; i < numbers.len; i++)
        tags = number_put(tags, numbers.tags[i], RECORD_TAG_BYTES);
    return true;
}

static void exit_if_failed(const struct out *out)
{
    if (!out->failed)
        return;
    fprintf(stderr, "corral: there is not enough memory\n");
    exit(1);
}

/* Sends some of these keys, and reads the replies. */
static void send_some(struct restoring *r, struct record_in *names, struct out *payload)
{
    struct exec *x = replay_exec(r->file, r->db);
    uint8_t tags[STORE_TAGS_MOST * RECORD_TAG_BYTES];
    struct slice sent[KEYS_AT_ONCE];
    size_t len = 0, bytes = 0;
    struct item item;

    while (names->rest.len > 0 && len < KEYS_AT_ONCE && bytes < BYTES_AT_ONCE) {
        struct slice name = record_text(names);

        if (!read_item(x, name, payload, tags, &item))
            continue;
        exit_if_failed(payload);
        if (r->only_checks) {
            r->keys++;
            continue;
        }
        r->unkept += r->keep != NULL && !store_keeps(x->store, r->db, name);
        item_send(&r->side, name, &item, r->replaces);
        bytes += item.payload.len;
        sent[len++] = name;
    }
    for (size_t i = 0; i < len; i++) {
        side_aim(&r->side, sent[i]);
        note_reply(r, "key", sent[i], &r->keys);
    }
}

static void list_name(void *names, const struct scan_item *item)
{
    record_put_text(names, item->key);
}

static void send_database(struct restoring *r)
{
    struct out names = {0}, payload = {0};
    uint64_t cursor = 0;

    do {
        const struct exec *x = replay_exec(r->file, r->db);

        out_clear(&names, BYTES_AT_ONCE);
        cursor = store_scan(x->store, x->db, cursor, KEYS_AT_ONCE, x->now, list_name, &names);
        exit_if_failed(&names);
        for (struct record_in in = {.rest = {names.data, names.len}}; in.rest.len > 0;)
            send_some(r, &in, &payload);
    } while (cursor != 0);
    out_free(&names);
    out_free(&payload);
}

/* Lets store_keeps() answer for the node, with the numbers by which clients select databases. */
static void take_rules(const struct restoring *r)
{
    static _Atomic uint8_t same[STORE_DATABASES_MAX];

    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++)
        same[i] = (uint8_t)i;
    if (r->keep != NULL)
        (void)store_set_keep(replay_exec(r->file, 0)->store, slice_of(r->keep), same, UINT64_MAX / 4);
}

static void send_file(struct restoring *r)
{
    take_rules(r);
    send_libraries(r);
    for (r->db = 0; r->db < STORE_DATABASES_MAX; r->db++) {
        const struct exec *x = replay_exec(r->file, r->db);
        uint64_t items = store_db_count(x->store, x->db).items;

        if (items > 0 && (r->only_checks || side_try_select(&r->side, (int)r->db))) {
            send_database(r);
        } else if (items > 0) {
            fprintf(stderr, "corral: the node has no database %u; raise its option databases\n", r->db);
            r->refused += items;
        }
    }
}

/* ---- the command ---- */

static void connect_to(struct restoring *r, const struct node *node)
{
    redisReply *reply;

    signal(SIGPIPE, SIG_IGN);
    r->side = (struct side){.name = "the node", .node = *node, .only_db = -1};
    side_begin(&r->side);
    reply = side_ask(&r->side, 3, (const char *[]){"CONFIG", "GET", "keep"});
    if (reply != NULL && reply->elements == 2 && store_keep_ok(slice_of(reply->element[1]->str)))
        r->keep = strdup(reply->element[1]->str);
    freeReplyObject(reply);
}

static void report(const struct restoring *r)
{
    printf("%llu keys and %llu libraries of functions %s\n", (unsigned long long)r->keys,
           (unsigned long long)r->libraries, r->only_checks ? "can be restored" : "were restored");
    if (r->existing > 0)
        fprintf(
            stderr,
            "corral: the node had %llu keys already, and keeps its own values; --replace overwrites them\n",
            (unsigned long long)r->existing);
    if (r->refused > 0)
        fprintf(stderr, "corral: %llu keys or libraries were not restored\n", (unsigned long long)r->refused);
    if (r->unkept > 0)
        fprintf(stderr,
                "corral: the node's option keep does not name %llu of the keys, so it may evict them\n",
                (unsigned long long)r->unkept);
}

/* Returns false if the file cannot be read. */
static bool restore(struct restoring *r, const char *path)
{
    uint64_t lost;

    if ((r->file = read_file(path)) == NULL)
        return false;
    if ((lost = replay_report(r->file).mismatches) > 0)
        fprintf(stderr, "corral: %s: %llu changes do not fit their keys, which are left out\n",
                LOG_STRING(path), (unsigned long long)lost);
    r->refused += lost;
    r->has_read = true;
    send_file(r);
    replay_end(&r->file);
    return true;
}

static int is_aside_file(const struct dirent *file)
{
    return fnmatch(ASIDE_PATTERN, file->d_name, 0) == 0;
}

/* The file whose keys shall win comes last. */
static int compare_files(const struct dirent **a, const struct dirent **b)
{
    int by_kind = (int)aside_kind_of((*b)->d_name) - (int)aside_kind_of((*a)->d_name);

    return by_kind != 0 ? by_kind : versionsort(a, b);
}

static void restore_file_or_directory(struct restoring *r, const char *path)
{
    struct dirent **files = NULL;
    int count = scandir(path, &files, is_aside_file, compare_files), chosen = 0;
    char file[PATH_MAX + NAME_MAX + 2];

    if (count == 0)
        fprintf(stderr,
                "corral: cannot restore %s: it is a directory without keys that a node has set aside\n",
                LOG_STRING(path));
    r->has_unread |= count == 0 || (count < 0 && !restore(r, path));
    for (int i = 0; i < count; i++) {
        struct dirent *next = files[r->replaces ? i : count - 1 - i];

        snprintf(file, sizeof file, "%s/%s", path, next->d_name);
        if (r->kind == NULL || strcmp(r->kind, aside_kind_name(aside_kind_of(next->d_name))) == 0) {
            r->has_unread |= !restore(r, file);
            chosen++;
        }
        free(next);
    }
    if (count > 0 && chosen == 0) {
        fprintf(stderr, "corral: cannot restore %s: no file in it is of the kind '%s'\n", LOG_STRING(path),
                LOG_STRING(r->kind));
        r->has_unread = true;
    }
    free(files);
}

int do_restore(struct node *node, int argc, char **argv)
{
    static struct restoring restoring;
    struct restoring *r = &restoring;
    int files = 0;

    for (int i = 1; i < argc; i++) {
        r->replaces |= strcmp(argv[i], "--replace") == 0;
        r->only_checks |= strcmp(argv[i], "--check") == 0;
        files += argv[i][0] != '-';
        if (strncmp(argv[i], ASIDE_KIND_OPTION, strlen(ASIDE_KIND_OPTION)) == 0) {
            r->kind = argv[i] + strlen(ASIDE_KIND_OPTION);
        } else if (argv[i][0] == '-' && strcmp(argv[i], "--replace") != 0 &&
                   strcmp(argv[i], "--check") != 0) {
            fprintf(stderr, "corral: restore: '%s' was not expected; see corral restore --help\n",
                    LOG_STRING(argv[i]));
            return 1;
        }
    }
    if (files == 0) {
        fprintf(stderr, "corral: restore needs a file, for example: corral restore backup.corral\n");
        return 1;
    }
    if (!r->only_checks)
        connect_to(r, node);
    for (int i = 1; i < argc; i++) {
        if (argv[i][0] != '-')
            restore_file_or_directory(r, argv[i]);
    }
    if (r->has_read)
        report(r);
    if (!r->only_checks)
        side_close(&r->side);
    free(r->keep);
    return r->has_unread || r->existing + r->refused > 0;
}
