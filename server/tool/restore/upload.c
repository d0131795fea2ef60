#include "server/tool/restore/upload.h"

#include <poll.h>
#include <signal.h>

#include "server/base/escape.h"
#include "server/base/glob.h"
#include "server/base/machine.h"
#include "server/command/collection/access.h"
#include "server/command/dump/dump.h"
#include "server/journal/core/record.h"
#include "server/save/saved.h"
#include "server/tool/import/must.h"
#include "server/tool/key_label.h"
#include "server/tool/restore/parts.h"

enum {
    KEYS_AT_ONCE = 256,
    BYTES_AT_ONCE = 256 * 1024,
    /* Keys may fit only when the node has compressed the earlier ones, which it does in the background. So a
     * key that gets OOM is sent again after pauses that double, for 2.5 s in all. */
    PAUSE_FIRST_MS = 10,
    PAUSE_LAST_MS = 1280,
    FAILED_WAITS_MAX = 3, /* then the node is really full */
};

/* One database of a batch. */
struct database {
    struct upload *upload;
    struct replay *batch;
    unsigned number;
    struct out payload;
    struct slice sent[KEYS_AT_ONCE]; /* the keys whose replies are outstanding */
    size_t sent_len, sent_bytes;
    bool may_wait;      /* keys that get OOM can be sent again */
    struct out waiting; /* their names */
    struct out taken;   /* the names of keys that will be sent again with the suffix */
    bool adds_suffix;
    struct out target; /* see target_of() */
};

static enum evict_scope ask_scope(struct upload *u)
{
    redisReply *reply = side_ask(&u->side, 3, (const char *[]){"CONFIG", "GET", "maxmemory-policy"});
    const char *policy = reply != NULL && reply->elements == 2 ? reply->element[1]->str : "";
    enum evict_scope scope = strcmp(policy, "noeviction") == 0                        ? EVICT_NOTHING
                             : strncmp(policy, "volatile-", strlen("volatile-")) == 0 ? EVICT_VOLATILE
                                                                                      : EVICT_ALLKEYS;

    freeReplyObject(reply);
    return scope;
}

void upload_connect(struct upload *u, const struct node *node)
{
    redisReply *reply;

    signal(SIGPIPE, SIG_IGN);
    u->side = (struct side){.name = "the node", .node = *node, .only_db = -1};
    u->side.is_write_only = true;
    side_begin(&u->side);
    reply = side_ask(&u->side, 3, (const char *[]){"CONFIG", "GET", "keep"});
    if (reply != NULL && reply->elements == 2 && store_keep_ok(slice_of(reply->element[1]->str)))
        u->keep = strdup(reply->element[1]->str);
    freeReplyObject(reply);
    u->scope = ask_scope(u);
}

void upload_close(struct upload *u)
{
    side_close(&u->side);
    free(u->keep);
}

/* ---- libraries ---- */

/* The files of a cluster's nodes all have the same libraries, so existing ones are no failure. */
static void send_library(struct upload *u, const struct library *library)
{
    const char *argv[] = {"FUNCTION", "LOAD", "REPLACE", (const char *)library->code.data};
    size_t lens[] = {8, 4, 7, library->code.len};
    redisReply *reply;

    if (!u->replaces) {
        argv[2] = argv[3];
        lens[2] = lens[3];
    }
    side_send(&u->side, u->replaces ? 4 : 3, argv, lens);
    if ((reply = side_receive(&u->side)) == NULL)
        side_end(&u->side, "the connection broke", u->side.why);
    if (reply->type != REDIS_REPLY_ERROR) {
        u->libraries++;
    } else if (strncmp(reply->str, "ERR Library '", 13) != 0) {
        fprintf(stderr, "corral: the library \"%s\" was refused: %s\n", LOG_STRING(library->name),
                LOG_STRING(reply->str));
        u->refused++;
    }
    freeReplyObject(reply);
}

void upload_libraries(struct upload *u, struct slice all)
{
    struct library *library;

    while (u->match == NULL && (library = saved_next_library(&all)) != NULL) {
        if (u->only_counts)
            u->libraries++;
        else
            send_library(u, library);
        library_unpin(&library);
    }
}

/* ---- keys ---- */

static bool is_oom(const char *error)
{
    return strncmp(error, "OOM ", 4) == 0;
}

/* Returns the name that a key gets at the node. It is valid until the next call. */
static struct slice target_of(struct database *d, struct slice name)
{
    if (!d->adds_suffix)
        return name;
    out_clear(&d->target, BYTES_AT_ONCE);
    out_append(&d->target, name.data, name.len);
    out_append(&d->target, d->upload->suffix, strlen(d->upload->suffix));
    if (d->target.failed)
        must_have(NULL);
    return (struct slice){d->target.data, d->target.len};
}

static void note_stored(struct database *d, struct slice name)
{
    d->upload->keys++;
    if (d->adds_suffix)
        printf("the key \"%s\" exists in database %u, so it was restored as \"%s%s\"\n",
               KEY_LABEL(d->number, name), d->number, KEY_LABEL(d->number, name),
               LOG_STRING(d->upload->suffix));
}

static void note_existing(struct database *d, struct slice name)
{
    if (d->upload->suffix != NULL && !d->adds_suffix) {
        record_put_text(&d->taken, name);
        return;
    }
    fprintf(stderr, "corral: the key \"%s\" was skipped, because it exists in database %u%s\n",
            KEY_LABEL(d->number, name), d->number, d->adds_suffix ? ", also with the suffix" : "");
    d->upload->existing++;
}

static void note_refused(struct database *d, struct slice name, const char *why)
{
    if (d->may_wait && is_oom(why)) {
        record_put_text(&d->waiting, name);
        return;
    }
    fprintf(stderr, "corral: the key \"%s\" was refused in database %u: %s\n", KEY_LABEL(d->number, name),
            d->number, KEY_ERROR(d->number, name, why));
    d->upload->refused++;
}

/* Returns false if the connection broke. */
static bool receive_reply(struct database *d, struct slice name)
{
    struct upload *u = d->upload;
    redisReply *reply;

    side_aim(&u->side, target_of(d, name));
    if ((reply = side_receive(&u->side)) == NULL)
        return false;
    if (reply->type != REDIS_REPLY_ERROR)
        note_stored(d, name);
    else if (strncmp(reply->str, "BUSYKEY", 7) == 0)
        note_existing(d, name);
    else
        note_refused(d, name, reply->str);
    freeReplyObject(reply);
    return true;
}

static void receive_replies(struct database *d)
{
    for (size_t i = 0; i < d->sent_len; i++) {
        if (!receive_reply(d, d->sent[i]))
            side_end(&d->upload->side, "the connection broke", d->upload->side.why);
    }
    d->sent_len = d->sent_bytes = 0;
}

static void send_whole(struct database *d, struct exec *x, const struct key *key, struct item *item)
{
    (void)dump_put(x, key, &d->payload);
    if (d->payload.failed)
        must_have(NULL);
    item->payload = (struct slice){d->payload.data, d->payload.len};
    item_send(&d->upload->side, target_of(d, key_slice(key)), item, d->upload->replaces);
    out_clear(&d->payload, 2 * PARTS_KEY_BYTES);
}

/* RESTORE may succeed where parts fail. It needs no right to other commands, and no room for the old and the
 * new value together. And it takes numbers that are too large for HPEXPIREAT and XSETID. */
static bool may_succeed_whole(const struct upload *u, const struct item *item, size_t bytes)
{
    /* This program and the node need three times as much, and they may be in the same container. */
    enum { SMALL_BYTES = 8 << 20, PART_OF_MEMORY = 32 };

    if (is_oom(item->why))
        return u->replaces && (bytes <= SMALL_BYTES || bytes <= machine_memory("").bytes / PART_OF_MEMORY);
    return strncmp(item->why, "NOPERM ", 7) == 0 || strncmp(item->why, "ERR unknown command", 19) == 0 ||
           strstr(item->why, "filter-max-bytes") != NULL ||
           strstr(item->why, "invalid expire time") != NULL || strstr(item->why, "out of range") != NULL;
}

/* A node closes the connection if a request is too large for it. So the key is sent alone, and the others can
 * go on. */
static void send_large(struct database *d, struct exec *x, const struct key *key, struct item *item,
                       size_t bytes)
{
    struct upload *u = d->upload;
    struct slice name = key_slice(key);
    enum parts_result result;

    receive_replies(d);
    result = parts_send(&u->side, x, name, target_of(d, name), item, u->replaces);
    if (result == PARTS_STORED)
        note_stored(d, name);
    else if (result == PARTS_EXISTS)
        note_existing(d, name);
    if (u->side.lost)
        side_reconnect(&u->side);
    if (result == PARTS_UNSUPPORTED || (result == PARTS_REFUSED && may_succeed_whole(u, item, bytes))) {
        send_whole(d, x, key, item);
        if (!receive_reply(d, name)) {
            note_refused(d, name, "the connection broke; the key may exceed maxmemory-clients");
            side_reconnect(&u->side);
        }
    } else if (result == PARTS_REFUSED) {
        note_refused(d, name, item->why);
        if (u->replaces && is_oom(item->why) && !d->may_wait)
            fprintf(stderr,
                    "corral: if the node has this key, it needs room for both values; delete it first\n");
    }
}

/* Reads everything but the payload. Returns false if the key has expired, or all its fields have. */
static bool read_item(struct exec *x, const struct key *key, uint8_t *tags, struct item *item, size_t *bytes)
{
    struct store_tags numbers;
    struct store_edit edit;
    struct reading r;
    bool exists;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if ((exists = edit.found)) {
        store_edit_tags(&edit, &numbers);
        *bytes = store_edit_value(&edit).len;
        *item =
            (struct item){.flags = edit.flags,
                          .tags = {tags, numbers.len * RECORD_TAG_BYTES},
                          .left_ms = edit.expires.ms != 0 ? ttl_to_send(since(edit.expires, x->now).ms) : 0};
        for (unsigned i = 0; i < numbers.len; i++)
            tags = number_put(tags, numbers.tags[i], RECORD_TAG_BYTES);
    }
    store_edit_end(&edit);
    if (exists && state_is_collection(edit.state)) {
        exists = reading_reopen(x, key, COLLECTION_ANY, &r) == ACCESS_FOUND;
        reading_close(&r);
    }
    return exists;
}

/* A node also reports noeviction if the option keep names database 0. */
static bool may_be_evicted(const struct upload *u, const struct store *store, unsigned db, struct slice name,
                           bool expires)
{
    if ((u->scope == EVICT_NOTHING && !store_keeps_db(store, 0)) || (u->scope == EVICT_VOLATILE && !expires))
        return false;
    return !store_keeps(store, db, name);
}

static void send_key(struct database *d, struct slice name, bool is_first_try)
{
    struct exec *x = replay_exec(d->batch, d->number);
    struct key key = store_key_in(x->store, x->db, name);
    uint8_t tags[STORE_TAGS_MAX * RECORD_TAG_BYTES];
    struct upload *u = d->upload;
    struct item item;
    size_t bytes;

    if ((u->match != NULL && !glob_matches(slice_of(u->match), name) && !key_has_hash(name, u->match)) ||
        !read_item(x, &key, tags, &item, &bytes))
        return;
    if (is_first_try && u->keep != NULL && !u->lacks_db[d->number])
        u->unkept += may_be_evicted(u, x->store, d->number, name, item.left_ms != 0);
    if (u->only_counts) {
        u->keys++;
    } else if (u->lacks_db[d->number]) {
        u->refused++;
    } else if (bytes > PARTS_KEY_BYTES) {
        send_large(d, x, &key, &item, bytes);
    } else {
        send_whole(d, x, &key, &item);
        d->sent[d->sent_len++] = name;
        d->sent_bytes += name.len + item.payload.len;
        if (d->sent_len == KEYS_AT_ONCE || d->sent_bytes >= BYTES_AT_ONCE)
            receive_replies(d);
    }
}

static void send_names(struct database *d, const struct out *names, bool is_first_try)
{
    if (names->failed)
        must_have(NULL);
    for (struct record_in in = {.rest = {names->data, names->len}}; in.rest.len > 0;)
        send_key(d, record_text(&in), is_first_try);
    receive_replies(d);
}

static void send_patiently(struct database *d, const struct out *names)
{
    struct upload *u = d->upload;

    d->may_wait = u->failed_waits < FAILED_WAITS_MAX;
    send_names(d, names, !d->adds_suffix);
    for (int pause_ms = PAUSE_FIRST_MS; d->waiting.len > 0 || d->waiting.failed;) {
        struct out again = d->waiting;
        uint64_t keys = u->keys, refused = u->refused;

        d->waiting = (struct out){0};
        d->may_wait = pause_ms < PAUSE_LAST_MS;
        poll(NULL, 0, pause_ms);
        send_names(d, &again, false);
        out_free(&again);
        u->failed_waits += !d->may_wait && u->refused > refused;
        pause_ms = u->keys > keys ? PAUSE_FIRST_MS : 2 * pause_ms;
    }
}

static void send_with_suffix(struct database *d)
{
    d->adds_suffix = true;
    send_patiently(d, &d->taken);
    d->adds_suffix = false;
}

/* ---- databases ---- */

static void list_name(void *names, const struct scan_item *item)
{
    record_put_text(names, item->key);
}

static void send_database(struct database *d)
{
    struct out names = {0};
    uint64_t cursor = 0;

    do {
        const struct exec *x = replay_exec(d->batch, d->number);

        out_clear(&names, BYTES_AT_ONCE);
        cursor = store_scan(x->store, x->db, cursor, KEYS_AT_ONCE, x->now, list_name, &names);
        send_patiently(d, &names);
    } while (cursor != 0);
    send_with_suffix(d);
    out_free(&d->taken);
    out_free(&d->target);
    out_free(&names);
    out_free(&d->payload);
}

static void select_database(struct upload *u, unsigned number)
{
    if (u->only_counts || u->lacks_db[number] || side_try_select(&u->side, (int)number))
        return;
    fprintf(stderr, "corral: the node has no database %u; raise its option databases\n", number);
    u->lacks_db[number] = true;
}

/* Lets store_keeps() answer for the node, with the numbers by which clients select databases. */
static void take_rules(const struct upload *u, struct replay *batch)
{
    static _Atomic uint8_t same[STORE_DATABASES_MAX];

    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++)
        same[i] = (uint8_t)i;
    if (u->keep != NULL)
        (void)store_set_keep(replay_exec(batch, 0)->store, slice_of(u->keep), same, UINT64_MAX / 4);
}

void upload_batch(struct upload *u, struct replay *batch)
{
    take_rules(u, batch);
    for (unsigned number = 0; number < STORE_DATABASES_MAX; number++) {
        const struct exec *x = replay_exec(batch, number);

        if (store_db_count(x->store, x->db).items > 0) {
            select_database(u, number);
            send_database(&(struct database){.upload = u, .batch = batch, .number = number});
        }
    }
}
