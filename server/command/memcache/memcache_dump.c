#include "server/command/memcache/memcache_dump.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"
#include "server/base/text/percent.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/store/visits.h"

enum {
    PIECE_BYTES = 16 * 1024,
    SLOTS_AT_ONCE = 64, /* slots that are visited while a shard is locked */
    STEPS_MAX = 64,     /* in one piece, even if there are hardly any items to list */
    LINE_ROOM = 3 * MEMCACHE_KEY_MAX + 160,
    MS = 1000,
};

struct dump {
    struct producer producer; /* must be the first member, because the session has a pointer to it */
    enum dump_format format;
    uint64_t cursor;
    struct exec *x; /* valid while a piece is written */
};

const char *memcache_dump_end(enum dump_format format)
{
    return format == DUMP_META ? "END" : "EN";
}

static void list_meta(struct exec *x, const struct scan_item *item)
{
    int64_t expires = item->expires.ms != 0 ? clock_to_unix(item->expires).ms / MS : -1;
    uint8_t *p = out_room(x->out, LINE_ROOM);
    char rest[160];
    int len;

    memcpy(p, "key=", 4);
    p += 4 + percent_encode(item->key, p + 4);
    len = snprintf(rest, sizeof rest,
                   " exp=%" PRId64 " la=%" PRId64 " cas=%" PRIu64 " fetch=%s cls=1 size=%zu\n", expires,
                   clock_to_unix(x->now).ms / MS, item->cas, item->fetched ? "yes" : "no",
                   memcache_size(item->key.len, item->len, item->flags));
    memcpy(p, rest, (size_t)len);
    out_commit(x->out, p + len);
}

/* Returns true if a key would break the line. Such a key is written in base64, with the flag b. */
static bool needs_base64(struct slice key)
{
    for (size_t i = 0; i < key.len; i++)
        if (key.data[i] <= ' ')
            return true;
    return false;
}

static void list_mg(struct exec *x, const struct scan_item *item)
{
    bool binary = needs_base64(item->key);
    uint8_t *p;

    if (binary && item->key.len > MEMCACHE_KEY_MAX / 4 * 3)
        return; /* a request with this key would exceed the maximum length of a key */
    p = out_room(x->out, LINE_ROOM);
    memcpy(p, "mg ", 3);
    p += 3;
    if (binary) {
        p += base64_encode(p, item->key);
        memcpy(p, " b", 2);
        p += 2;
    } else {
        memcpy(p, item->key.data, item->key.len);
        p += item->key.len;
    }
    memcpy(p, "\r\n", 2);
    out_commit(x->out, p + 2);
}

/* Longer keys are left out. Only redis clients can create them, and no memcached command can name them. */
static void list_item(void *arg, const struct scan_item *item)
{
    struct dump *dump = arg;

    if (item->key.len > MEMCACHE_KEY_MAX || item->key.len == 0 || !memcache_shows(item->state))
        return;
    if (dump->format == DUMP_META)
        list_meta(dump->x, item);
    else
        list_mg(dump->x, item);
}

static bool next_piece(struct exec *x, struct producer *producer)
{
    struct dump *dump = (struct dump *)producer;
    size_t start = x->out->len;
    VISITS_ARE_FREE();

    dump->x = x;
    for (int i = 0; i < STEPS_MAX && x->out->len < start + PIECE_BYTES && !x->out->failed; i++) {
        dump->cursor = store_scan(x->store, x->db, dump->cursor, SLOTS_AT_ONCE, x->now, list_item, dump);
        if (dump->cursor == 0) {
            reply_line(x, memcache_dump_end(dump->format));
            return false;
        }
    }
    return true;
}

static void end(struct producer *producer)
{
    free(producer);
}

bool memcache_dump_begin(struct exec *x, enum dump_format format)
{
    struct dump *dump = calloc(1, sizeof *dump);

    if (dump == NULL)
        return false;
    dump->producer = (struct producer){.more = next_piece, .free = end};
    dump->format = format;
    x->session->producer = &dump->producer;
    return true;
}
