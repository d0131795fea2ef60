/* describe.c - writes the replies that describe a cluster view */
#include "cluster/describe.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdarg.h>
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

/* Returns ROOM_MAX writable bytes. After a failure, these bytes are not part of the text. */
static uint8_t *room(struct text *text)
{
    static _Thread_local uint8_t nowhere[ROOM_MAX];

    if (!text->failed && text->cap - text->len < ROOM_MAX) {
        size_t cap = 2 * text->cap + 4 * ROOM_MAX;
        uint8_t *data = realloc(text->data, cap);

        if (data != NULL) {
            text->data = data;
            text->cap = cap;
        } else {
            text->failed = true;
        }
    }
    return text->failed ? nowhere : text->data + text->len;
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

static void add_number(struct text *text, char separator, unsigned value)
{
    uint8_t *to = room(text);

    *to++ = (uint8_t)separator;
    wrote(text, to + u64_to_text(to, value));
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

static void runs_free(struct runs *runs)
{
    free(runs->all);
    free(runs->of);
}

/* Returns the member to which clients should send requests, or NOBODY if none lives. A granule has no owner
 * if all members stop or have weight 0. */
static uint16_t member_for_clients(const struct view *view, unsigned granule)
{
    uint16_t member = view->holder[granule] != NOBODY ? view->holder[granule] : view->owner[granule];

    for (uint16_t i = 0; member == NOBODY && i < view->member_count; i++)
        member = view_lives(view, i) ? i : NOBODY;
    return member;
}

static uint16_t holder_of(const struct view *view, unsigned granule)
{
    return view->holder[granule];
}

static bool runs_init(struct runs *runs, const struct view *view,
                      uint16_t (*member_of)(const struct view *, unsigned granule))
{
    size_t granules = view->rules.granules;
    unsigned slots = SLOTS / view->rules.granules;

    *runs = (struct runs){.all = calloc(granules, sizeof *runs->all),
                          .of = calloc(view->member_count + 1, sizeof *runs->of)};
    if (runs->all == NULL || runs->of == NULL) {
        runs_free(runs);
        return false;
    }
    for (size_t i = 0; i < view->member_count; i++)
        runs->of[i].names = names_of(&view->members[i]);
    for (unsigned g = 0; g < granules; g++) {
        uint16_t last = (uint16_t)((g + 1) * slots - 1), holder = member_of(view, g);

        if (holder == NOBODY)
            continue;
        if (g > 0 && member_of(view, g - 1) == holder)
            runs->all[runs->count - 1].last = last;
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

static void add_nodes(struct text *text, const struct view *view, const struct runs *runs, uint16_t self)
{
    for (size_t i = 0; i < view->member_count; i++) {
        const struct view_member *m = &view->members[i];
        struct names names = runs->of[i].names;

        add_format(text, "%s %s:%u@%u%s%s %smaster%s - 0 0 %" PRIu64 " %s", names.id, names.ip,
                   m->client_port, m->cluster_port, m->hostname[0] != '\0' ? "," : "", m->hostname,
                   i == self ? "myself," : "", m->state == VIEW_FAILED ? ",fail" : "", view->epoch,
                   m->state == VIEW_FAILED ? "disconnected" : "connected");
        for (const struct run *run = runs->of[i].first; run != NULL; run = run->next) {
            add_number(text, ' ', run->first);
            if (run->first != run->last)
                add_number(text, '-', run->last);
        }
        add_format(text, "\n");
    }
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
        add_format(text, "%s%s|%s|%u", between, m->hostname[0] != '\0' ? m->hostname : names.ip, names.ip,
                   m->memcache_port);
        between = " ";
    }
    add_format(text, "\n");
}

/* ---- all of them ---- */

enum { TEXTS_MAX = 16 };

struct made {
    struct description description;
    uint8_t *texts[TEXTS_MAX];
    unsigned count;
    bool failed;
};

/* Takes the text over. */
static struct slice keep(struct made *made, struct text text)
{
    CHECK(made->count < TEXTS_MAX);
    made->texts[made->count++] = text.data;
    made->failed |= text.failed;
    return (struct slice){text.data, text.len};
}

/* Returns an empty text of this size, into which `part` can be copied unless one of them has failed. */
static struct text text_around(const struct text *part, size_t size)
{
    uint8_t *data = malloc(size);

    return (struct text){.data = data, .cap = size, .failed = part->failed || data == NULL};
}

static bool some_have_names(const struct view *view)
{
    size_t i = 0;

    while (i < view->member_count && view->members[i].hostname[0] == '\0')
        i++;
    return i < view->member_count;
}

static struct describe_reply make_map(struct made *made, const struct view *view, const struct runs *runs,
                                      __typeof__(add_slots) *add, bool named)
{
    struct text resp2 = {0}, resp3 = {0};

    add(&resp2, view, runs, 2, named);
    add(&resp3, view, runs, 3, named);
    return (struct describe_reply){keep(made, resp2), keep(made, resp3)};
}

static struct describe_reply make_nodes(struct made *made, const struct view *view, const struct runs *runs,
                                        uint16_t self)
{
    struct text lines = {0}, both[2];

    add_nodes(&lines, view, runs, self);
    for (int i = 0; i < 2; i++) {
        both[i] = text_around(&lines, RESP_VERBATIM_MAX(lines.len));
        if (!both[i].failed)
            wrote(&both[i],
                  resp_put_verbatim(both[i].data, 2 + i, "txt", (struct slice){lines.data, lines.len}));
    }
    free(lines.data);
    return (struct describe_reply){keep(made, both[0]), keep(made, both[1])};
}

static bool made_all(struct made *made, const struct view *view, uint16_t self)
{
    struct description *d = &made->description;
    struct text list = {0}, config;
    struct runs runs;

    if (!runs_init(&runs, view, member_for_clients))
        return false;
    d->slots = make_map(made, view, &runs, add_slots, false);
    d->shards = make_map(made, view, &runs, add_shards, false);
    d->named_slots = some_have_names(view) ? make_map(made, view, &runs, add_slots, true) : d->slots;
    d->named_shards = some_have_names(view) ? make_map(made, view, &runs, add_shards, true) : d->shards;
    d->nodes = make_nodes(made, view, &runs, self);
    runs_free(&runs);
    if (!runs_init(&runs, view, holder_of))
        return false;
    d->holders = make_nodes(made, view, &runs, self);
    runs_free(&runs);
    add_memcache_nodes(&list, view);
    config = text_around(&list, list.len + ROOM_MAX);
    if (!config.failed)
        config.len =
            (size_t)snprintf((char *)config.data, config.cap, "CONFIG cluster 0 %zu\r\n%.*s\r\nEND\r\n",
                             list.len, (int)list.len, (const char *)list.data);
    d->memcache_nodes = keep(made, list);
    d->memcache_config = keep(made, config);
    return !made->failed;
}

const struct description *describe_new(const struct view *view, uint16_t self)
{
    struct made *made = calloc(1, sizeof *made);
    const struct description *description = made != NULL ? &made->description : NULL;

    if (made != NULL && !made_all(made, view, self))
        describe_free(&description);
    return description;
}

void describe_free(const struct description **description)
{
    /* The description is the first member of struct made. */
    struct made *made = (struct made *)(uintptr_t)*description;

    *description = NULL;
    if (made == NULL)
        return;
    for (unsigned i = 0; i < made->count; i++)
        free(made->texts[i]);
    free(made);
}
