/* describe.c - writes the replies that describe a cluster view */
#include "cluster/describe.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/resp.h"
#include "server/base/check.h"

/* ---- a text that grows ---- */

struct text {
    uint8_t *data;
    size_t len, cap;
    bool failed;
};

enum { ROOM_MAX = 1024 }; /* the most bytes that one call may write */

static bool reserve(struct text *text, size_t bytes)
{
    if (!text->failed && text->cap - text->len < bytes) {
        size_t cap = 2 * text->cap + bytes;
        uint8_t *data = realloc(text->data, cap);

        if (data != NULL)
            *text = (struct text){.data = data, .len = text->len, .cap = cap};
        else
            text->failed = true;
    }
    return !text->failed;
}

/* Returns ROOM_MAX writable bytes. After a failure, these bytes are not part of the text. */
static uint8_t *room(struct text *text)
{
    static thread_local uint8_t nowhere[ROOM_MAX];

    return reserve(text, ROOM_MAX) ? text->data + text->len : nowhere;
}

static void wrote(struct text *text, const uint8_t *end)
{
    if (!text->failed)
        text->len = (size_t)(end - text->data);
}

static void add_integer(struct text *text, int64_t value)
{
    wrote(text, resp_put_integer(room(text), value));
}

static void add_bulk(struct text *text, const char *value)
{
    wrote(text, resp_put_bulk(room(text), slice_of(value)));
}

static void add_array(struct text *text, size_t count)
{
    wrote(text, resp_put_array(room(text), count));
}

static void add_map(struct text *text, int proto, size_t count)
{
    wrote(text, resp_put_map(room(text), proto, count));
}

__attribute__((format(printf, 2, 3))) static void add_format(struct text *text, const char *format, ...)
{
    uint8_t *to = room(text);
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf((char *)to, ROOM_MAX, format, args);
    va_end(args);
    CHECK(len >= 0 && len < ROOM_MAX);
    wrote(text, to + len);
}

/* ---- members and their slots ---- */

struct names {
    char id[NODE_ID_TEXT + 1];
    char ip[INET6_ADDRSTRLEN];
};

static struct names names_of(const struct view_member *m)
{
    struct names names = {0};

    node_id_to_text(&m->id, names.id);
    CHECK(inet_ntop(m->ip_bytes == 4 ? AF_INET : AF_INET6, m->ip, names.ip, sizeof names.ip) != NULL);
    return names;
}

struct run {
    uint16_t first, last, holder;
    const struct run *next; /* of the same holder */
};

/* The longest ranges of neighbouring slots with the same holder, in ascending order. */
struct runs {
    size_t count;
    struct run *all;
    struct member_runs {
        struct names names;
        size_t count;
        const struct run *first;
    } * of;
};

/* Returns the member to which clients should send requests, or NOBODY if none lives. A granule has no owner
 * if all members stop or have weight 0. */
static uint16_t member_for_clients(const struct view *view, unsigned granule)
{
    uint16_t member = view->holder[granule] != NOBODY ? view->holder[granule] : view->owner[granule];

    for (uint16_t i = 0; member == NOBODY && i < view->member_count; i++)
        member = view_lives(view, i) ? i : NOBODY;
    return member;
}

/* The caller frees both arrays, also after a failure. */
static bool runs_init(struct runs *runs, const struct view *view, bool only_served)
{
    size_t granules = view->rules.granules;
    unsigned slots = SLOTS / view->rules.granules;

    *runs = (struct runs){.all = calloc(granules, sizeof *runs->all),
                          .of = calloc(view->member_count + 1, sizeof *runs->of)};
    if (runs->all == NULL || runs->of == NULL)
        return false;
    for (size_t i = 0; i < view->member_count; i++)
        runs->of[i].names = names_of(&view->members[i]);
    for (unsigned g = 0; g < granules; g++) {
        uint16_t last = (uint16_t)((g + 1) * slots - 1);
        uint16_t holder = only_served ? view->holder[g] : member_for_clients(view, g);
        struct run *previous = runs->count > 0 ? &runs->all[runs->count - 1] : NULL;

        if (holder == NOBODY)
            continue;
        if (previous != NULL && previous->holder == holder && previous->last + slots == last)
            previous->last = last;
        else
            runs->all[runs->count++] = (struct run){(uint16_t)(g * slots), last, holder, NULL};
    }
    for (size_t i = runs->count; i-- > 0;) {
        struct member_runs *member = &runs->of[runs->all[i].holder];

        runs->all[i].next = member->first;
        member->first = &runs->all[i];
        member->count++;
    }
    return true;
}

/* ---- the replies ---- */

/* Returns the host name if `named` is true and the member has one, and the address otherwise. */
static const char *endpoint_of(const struct view_member *m, const struct names *names, bool named)
{
    return named && m->hostname[0] != '\0' ? m->hostname : names->ip;
}

static void add_slots(struct text *text, const struct view *view, const struct runs *runs, int proto,
                      bool named)
{
    add_array(text, runs->count);
    for (size_t i = 0; i < runs->count; i++) {
        const struct view_member *m = &view->members[runs->all[i].holder];
        struct names names = runs->of[runs->all[i].holder].names;

        add_array(text, 3);
        add_integer(text, runs->all[i].first);
        add_integer(text, runs->all[i].last);
        add_array(text, 4);
        add_bulk(text, endpoint_of(m, &names, named));
        add_integer(text, m->client_port);
        add_bulk(text, names.id);
        add_map(text, proto, m->hostname[0] != '\0');
        if (m->hostname[0] != '\0') {
            add_bulk(text, named ? "ip" : "hostname");
            add_bulk(text, named ? names.ip : m->hostname);
        }
    }
}

static void add_shard_node(struct text *text, const struct view_member *m, int proto, bool named)
{
    struct names names = names_of(m);

    add_map(text, proto, m->hostname[0] != '\0' ? 8 : 7);
    add_bulk(text, "id");
    add_bulk(text, names.id);
    add_bulk(text, "port");
    add_integer(text, m->client_port);
    add_bulk(text, "ip");
    add_bulk(text, names.ip);
    add_bulk(text, "endpoint");
    add_bulk(text, endpoint_of(m, &names, named));
    if (m->hostname[0] != '\0') {
        add_bulk(text, "hostname");
        add_bulk(text, m->hostname);
    }
    add_bulk(text, "role");
    add_bulk(text, "master");
    add_bulk(text, "replication-offset");
    add_integer(text, 0);
    add_bulk(text, "health");
    add_bulk(text, m->state == VIEW_FAILED ? "fail" : "online");
}

static void add_shards(struct text *text, const struct view *view, const struct runs *runs, int proto,
                       bool named)
{
    add_array(text, view->member_count);
    for (size_t i = 0; i < view->member_count; i++) {
        add_map(text, proto, 2);
        add_bulk(text, "slots");
        add_array(text, 2 * runs->of[i].count);
        for (const struct run *run = runs->of[i].first; run != NULL; run = run->next) {
            add_integer(text, run->first);
            add_integer(text, run->last);
        }
        add_bulk(text, "nodes");
        add_array(text, 1);
        add_shard_node(text, &view->members[i], proto, named);
    }
}

static void add_nodes(struct text *text, const struct view *view, const struct runs *runs, int proto,
                      uint16_t self)
{
    struct text lines = {0};

    for (size_t i = 0; i < view->member_count; i++) {
        const struct view_member *m = &view->members[i];
        struct names names = runs->of[i].names;

        add_format(&lines, "%s %s:%u@%u%s%s %smaster%s - 0 0 %" PRIu64 " %s", names.id, names.ip,
                   m->client_port, m->cluster_port, m->hostname[0] != '\0' ? "," : "", m->hostname,
                   i == self ? "myself," : "", m->state == VIEW_FAILED ? ",fail" : "", view->epoch,
                   m->state == VIEW_FAILED ? "disconnected" : "connected");
        for (const struct run *run = runs->of[i].first; run != NULL; run = run->next) {
            add_format(&lines, " %u", run->first);
            if (run->first != run->last)
                add_format(&lines, "-%u", run->last);
        }
        add_format(&lines, "\n");
    }
    text->failed |= lines.failed;
    if (reserve(text, RESP_VERBATIM_MAX(lines.len)))
        wrote(text,
              resp_put_verbatim(text->data + text->len, proto, "txt", (struct slice){lines.data, lines.len}));
    free(lines.data);
}

static void add_memcache_nodes(struct text *text, const struct view *view)
{
    const char *between = "";

    add_format(text, "%" PRIu32 "\n", describe_version(view->epoch));
    for (size_t i = 0; i < view->member_count; i++) {
        const struct view_member *m = &view->members[i];
        struct names names;

        if (m->state != VIEW_ACTIVE || m->memcache_port == 0)
            continue;
        names = names_of(m);
        add_format(text, "%s%s|%s|%u", between, endpoint_of(m, &names, true), names.ip, m->memcache_port);
        between = " ";
    }
    add_format(text, "\n");
}

/* ---- the cache of replies ---- */

enum { TEXTS = 2 * (DESCRIBE_MEMCACHE + 1) }; /* each kind in RESP2 and RESP3 */

struct description {
    const struct view *view;
    uint16_t self;
    _Atomic(struct text *) texts[TEXTS]; /* NULL: not written yet */
};

static void text_free(struct text *text)
{
    if (text != NULL)
        free(text->data);
    free(text);
}

static bool add_reply(struct text *text, const struct description *d, enum describe_kind kind, int proto)
{
    struct runs runs = {0};

    if (kind == DESCRIBE_MEMCACHE)
        add_memcache_nodes(text, d->view);
    else if (!runs_init(&runs, d->view, kind == DESCRIBE_HOLDERS))
        text->failed = true;
    else if (kind == DESCRIBE_SLOTS || kind == DESCRIBE_NAMED_SLOTS)
        add_slots(text, d->view, &runs, proto, kind == DESCRIBE_NAMED_SLOTS);
    else if (kind == DESCRIBE_SHARDS || kind == DESCRIBE_NAMED_SHARDS)
        add_shards(text, d->view, &runs, proto, kind == DESCRIBE_NAMED_SHARDS);
    else
        add_nodes(text, d->view, &runs, proto, d->self);
    free(runs.all);
    free(runs.of);
    return !text->failed;
}

/* Threads that ask at the same time do not wait for each other. Each writes the text, and the first wins. */
struct slice describe_reply(struct description *d, enum describe_kind kind, int proto)
{
    _Atomic(struct text *) *cached = &d->texts[2 * kind + (proto == 3)];
    struct text *text = atomic_load(cached), *own;

    if (text == NULL && (own = calloc(1, sizeof *own)) != NULL) {
        if (add_reply(own, d, kind, proto == 3 ? 3 : 2) && atomic_compare_exchange_strong(cached, &text, own))
            text = own;
        else
            text_free(own);
    }
    return text != NULL ? (struct slice){text->data, text->len} : slice_of("");
}

struct description *describe_new(const struct view *view, uint16_t self)
{
    struct description *d = malloc(sizeof *d);

    if (d != NULL)
        *d = (struct description){.view = view_pin(view), .self = self};
    return d;
}

void describe_free(struct description **d)
{
    if (*d == NULL)
        return;
    for (unsigned i = 0; i < TEXTS; i++)
        text_free((*d)->texts[i]);
    view_unpin(&(*d)->view);
    free(*d);
    *d = NULL;
}
