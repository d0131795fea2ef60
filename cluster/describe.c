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
};

/* Ranges of neighbouring slots with the same holder, in ascending order, and again sorted by member. Each
 * range is as long as possible. */
struct runs {
    size_t count;
    struct run *all;
    /* First the number of ranges for each member, later the end of its ranges in by_member. */
    uint32_t *of_member;
    struct run *by_member;
    struct names *names; /* of each member */
};

static void runs_free(struct runs *runs)
{
    free(runs->all);
    free(runs->of_member);
    free(runs->by_member);
    free(runs->names);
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
    uint32_t start = 0;

    *runs = (struct runs){.all = calloc(granules, sizeof *runs->all),
                          .of_member = calloc(view->member_count + 1, sizeof *runs->of_member),
                          .by_member = calloc(granules, sizeof *runs->by_member),
                          .names = calloc(view->member_count + 1, sizeof *runs->names)};
    if (runs->all == NULL || runs->of_member == NULL || runs->by_member == NULL || runs->names == NULL) {
        runs_free(runs);
        return false;
    }
    for (size_t i = 0; i < view->member_count; i++)
        runs->names[i] = names_of(&view->members[i]);
    for (unsigned g = 0; g < granules; g++) {
        uint16_t last = (uint16_t)((g + 1) * slots - 1), holder = member_of(view, g);

        if (holder == NOBODY)
            continue;
        if (g > 0 && member_of(view, g - 1) == holder) {
            runs->all[runs->count - 1].last = last;
        } else {
            runs->all[runs->count++] = (struct run){(uint16_t)(g * slots), last, holder};
            runs->of_member[holder + 1]++;
        }
    }
    for (size_t i = 0; i <= view->member_count; i++) {
        start += runs->of_member[i];
        runs->of_member[i] = start;
    }
    for (size_t i = 0; i < runs->count; i++)
        runs->by_member[runs->of_member[runs->all[i].holder]++] = runs->all[i];
    return true;
}

/* Returns the number of ranges of a member, and sets `first` to the first of them. */
static size_t runs_of(const struct runs *runs, size_t member, const struct run **first)
{
    uint32_t start = member > 0 ? runs->of_member[member - 1] : 0;

    *first = runs->by_member + start;
    return runs->of_member[member] - start;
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
        struct names names = runs->names[runs->all[i].holder];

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
        const struct run *run;
        size_t count = runs_of(runs, i, &run);

        add_map(text, proto, 2);
        add_bulk(text, "slots");
        add_array(text, 2 * count);
        for (; count > 0; count--, run++) {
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
        struct names names = runs->names[i];
        const struct run *run;
        size_t count = runs_of(runs, i, &run);

        add_format(text, "%s %s:%u@%u%s%s %smaster%s - 0 0 %" PRIu64 " %s", names.id, names.ip,
                   m->client_port, m->cluster_port, m->hostname[0] != '\0' ? "," : "", m->hostname,
                   i == self ? "myself," : "", m->state == VIEW_FAILED ? ",fail" : "", view->epoch,
                   m->state == VIEW_FAILED ? "disconnected" : "connected");
        for (; count > 0; count--, run++) {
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

/* One text, written for RESP2 and for RESP3. */
struct pair {
    struct text resp2, resp3;
};

struct made {
    struct description description;
    /* [0] has addresses as endpoints; [1] has host names, and is empty if there are none. */
    struct pair slots[2], shards[2];
    struct pair nodes, holders;
    struct text memcache;
};

static struct slice slice_of_text(const struct text *text)
{
    return (struct slice){text->data, text->len};
}

/* Writes the text as a verbatim string, for RESP2 and for RESP3. */
static void add_verbatim(struct text *resp2, struct text *resp3, const struct text *value)
{
    struct slice bytes = slice_of_text(value);
    struct text *both[] = {resp2, resp3};

    for (int i = 0; i < 2; i++) {
        struct text *to = both[i];

        to->data = malloc(RESP_VERBATIM_MAX(bytes.len));
        to->failed = value->failed || to->data == NULL;
        if (!to->failed)
            wrote(to, resp_put_verbatim(to->data, 2 + i, "txt", bytes));
    }
}

static void add_memcache(struct made *made, const struct text *list)
{
    static const char end[] = "\r\nEND\r\n";
    struct text *to = &made->memcache;
    size_t head;

    add_format(to, "CONFIG cluster 0 %zu\r\n", list->len);
    head = to->len;
    if (!to->failed && !list->failed) {
        uint8_t *data = realloc(to->data, head + list->len + sizeof end);

        to->failed = data == NULL;
        if (data != NULL) {
            memcpy(data + head, list->data, list->len);
            memcpy(data + head + list->len, end, sizeof end - 1);
            to->data = data;
            to->len = head + list->len + sizeof end - 1;
            made->description.memcache_nodes = (struct slice){data + head, list->len};
        }
    }
    to->failed |= list->failed;
    made->description.memcache_config = slice_of_text(to);
}

static bool some_have_names(const struct view *view)
{
    size_t i = 0;

    while (i < view->member_count && view->members[i].hostname[0] == '\0')
        i++;
    return i < view->member_count;
}

static struct describe_reply reply_of(const struct pair *pair)
{
    return (struct describe_reply){slice_of_text(&pair->resp2), slice_of_text(&pair->resp3)};
}

static bool made_places(struct made *made, const struct view *view, const struct runs *runs)
{
    unsigned forms = 1 + some_have_names(view);
    bool ok = true;

    for (unsigned named = 0; named < forms; named++) {
        struct pair *slots = &made->slots[named], *shards = &made->shards[named];

        add_slots(&slots->resp2, view, runs, 2, named);
        add_slots(&slots->resp3, view, runs, 3, named);
        add_shards(&shards->resp2, view, runs, 2, named);
        add_shards(&shards->resp3, view, runs, 3, named);
        ok = ok && !slots->resp2.failed && !slots->resp3.failed && !shards->resp2.failed &&
             !shards->resp3.failed;
    }
    made->description.slots = reply_of(&made->slots[0]);
    made->description.shards = reply_of(&made->shards[0]);
    made->description.named_slots = reply_of(&made->slots[forms - 1]);
    made->description.named_shards = reply_of(&made->shards[forms - 1]);
    return ok;
}

static bool made_nodes(struct pair *pair, const struct view *view, const struct runs *runs, uint16_t self)
{
    struct text lines = {0};

    add_nodes(&lines, view, runs, self);
    add_verbatim(&pair->resp2, &pair->resp3, &lines);
    free(lines.data);
    return !pair->resp2.failed && !pair->resp3.failed;
}

static bool made_all(struct made *made, const struct view *view, uint16_t self)
{
    struct text list = {0};
    struct runs runs;
    bool ok;

    if (!runs_init(&runs, view, member_for_clients))
        return false;
    ok = made_places(made, view, &runs) && made_nodes(&made->nodes, view, &runs, self);
    runs_free(&runs);
    if (!ok || !runs_init(&runs, view, holder_of))
        return false;
    ok = made_nodes(&made->holders, view, &runs, self);
    runs_free(&runs);
    add_memcache_nodes(&list, view);
    add_memcache(made, &list);
    free(list.data);
    made->description.nodes = reply_of(&made->nodes);
    made->description.holders = reply_of(&made->holders);
    return ok && !made->memcache.failed;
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
    for (int named = 0; named < 2; named++) {
        free(made->slots[named].resp2.data);
        free(made->slots[named].resp3.data);
        free(made->shards[named].resp2.data);
        free(made->shards[named].resp3.data);
    }
    free(made->nodes.resp2.data);
    free(made->nodes.resp3.data);
    free(made->holders.resp2.data);
    free(made->holders.resp3.data);
    free(made->memcache.data);
    free(made);
}
