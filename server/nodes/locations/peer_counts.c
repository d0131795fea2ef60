#include "server/nodes/locations/peer_counts.h"

#include <pthread.h>
#include <stdlib.h>

#include "protocol/resp.h"
#include "server/base/check.h"
#include "server/base/encoding.h"
#include "server/base/glob.h"
#include "server/base/table.h"

enum {
    MESSAGE_HEAD = 8 + 8 + 8 + 1,
    RECORD_HEAD = 1 + 4 + 4,
    SIZE_BYTES = 1 + 8 + 8,
    MESSAGE_BYTES = 32 * 1024, /* no further record is added to a message of this length */
    BACKLOG_BYTES = 1 << 20,   /* how much more memory a backlog may need than the counts themselves */
    CHECK_MS = 10 * 1000,      /* between two checks that the peers still have their streams */
    BOOTS_SHIFT = 16,          /* the higher bits of an incarnation change only with a restart */
};

struct count {
    UT_hash_handle hh;
    uint32_t count;
    uint8_t name[];
};

struct table {
    struct count *of[COUNT_KINDS];
    size_t bytes;
};

struct position {
    uint64_t stream; /* 0: none has begun */
    uint64_t offset;
};

struct peer {
    struct node_id id;
    UT_hash_handle hh;
    uint64_t boots;

    struct table table;
    struct position received;
    struct out sizes; /* as in its last answer with sizes */

    struct position sent; /* how far it has confirmed the stream of this node */
    struct out backlog;   /* the rest of this stream begins at backlog.sent */
    uint64_t confirmed;   /* a version */
    uint64_t call;        /* the number of the open message, or 0 */
    instant called, silence_ended;
    bool is_silent, waits_for_tick;
    bool needs_check; /* it has begun a new stream, perhaps because it had forgotten this node */
};

struct peer_counts {
    pthread_rwlock_t lock;
    struct table own;
    struct peer *peers;
    uint64_t boots;         /* of this node */
    uint64_t numbers;       /* the last number of a message or stream */
    uint64_t sizes_version; /* see peer_counts_ask_sizes() */
    bool has_counted;       /* `own` was not always empty */
    instant check_at;
    _Atomic uint64_t followed, version, confirmed;
    _Atomic bool are_due;
};

/* ---- tables and records ---- */

struct record {
    enum count_kind kind;
    uint32_t count;
    struct slice name;
};

static struct slice name_of(const struct count *c)
{
    return (struct slice){c->name, c->hh.keylen};
}

static struct count *table_find(const struct table *t, enum count_kind kind, struct slice name)
{
    struct count *c;

    HASH_FIND(hh, t->of[kind], name.data, name.len, c);
    return c;
}

static uint32_t table_get(const struct table *t, enum count_kind kind, struct slice name)
{
    const struct count *c = table_find(t, kind, name);

    return c != NULL ? c->count : 0;
}

static bool table_add(struct table *t, const struct record *r, size_t bytes_max)
{
    size_t size = sizeof(struct count) + r->name.len;
    struct count *c = t->bytes + size <= bytes_max ? malloc(size) : NULL;

    if (c == NULL)
        return false;
    c->count = r->count;
    memcpy(c->name, r->name.data, r->name.len);
    HASH_ADD_KEYPTR(hh, t->of[r->kind], c->name, r->name.len, c);
    if (c->hh.tbl == NULL) {
        free(c);
        return false;
    }
    t->bytes += size;
    return true;
}

static void table_remove(struct table *t, enum count_kind kind, struct count *c)
{
    t->bytes -= sizeof *c + name_of(c).len;
    HASH_DEL(t->of[kind], c);
    free(c);
}

/* Returns false if there is no room for a new name. */
static bool table_set(struct table *t, const struct record *r, size_t bytes_max)
{
    struct count *c = table_find(t, r->kind, r->name);

    if (c == NULL)
        return r->count == 0 || table_add(t, r, bytes_max);
    if ((c->count = r->count) == 0)
        table_remove(t, r->kind, c);
    return true;
}

static void table_clear(struct table *t)
{
    for (enum count_kind kind = 0; kind < COUNT_KINDS; kind++) {
        while (t->of[kind] != NULL)
            table_remove(t, kind, t->of[kind]);
    }
    CHECK(t->bytes == 0);
}

static void put_record(struct out *to, const struct record *r)
{
    uint8_t head[RECORD_HEAD];

    number_put(number_put(number_put(head, r->kind, 1), r->count, 4), r->name.len, 4);
    out_append(to, head, sizeof head);
    out_append(to, r->name.data, r->name.len);
}

static struct slice skip(struct slice bytes, size_t len)
{
    return (struct slice){bytes.data + len, bytes.len - len};
}

static bool cut_record(struct slice *left, struct record *r)
{
    if (left->len < RECORD_HEAD || left->data[0] >= COUNT_KINDS)
        return false;
    *r = (struct record){.kind = left->data[0],
                         .count = (uint32_t)number_get(left->data + 1, 4),
                         .name = {left->data + RECORD_HEAD, number_get(left->data + 5, 4)}};
    if (r->name.len > left->len - RECORD_HEAD)
        return false;
    *left = skip(*left, RECORD_HEAD + r->name.len);
    return true;
}

/* ---- peers ---- */

static struct peer *find_peer(const struct peer_counts *c, const struct node_id *id)
{
    struct peer *p;

    HASH_FIND(hh, c->peers, id, sizeof *id, p);
    return p;
}

static void add_peer(struct peer_counts *c, const struct view_member *m)
{
    struct peer *p = malloc(sizeof *p);

    if (p == NULL)
        return;
    *p = (struct peer){.id = m->id, .boots = m->incarnation >> BOOTS_SHIFT};
    HASH_ADD(hh, c->peers, id, sizeof p->id, p);
    if (p->hh.tbl == NULL)
        free(p);
}

static void remove_peer(struct peer_counts *c, struct peer *p)
{
    if (c->version == 0 && p->received.stream != 0)
        c->version++; /* so if the peer returns, it gets a new stream, and then sends its own again */
    HASH_DEL(c->peers, p);
    table_clear(&p->table);
    out_free(&p->sizes);
    out_free(&p->backlog);
    free(p);
}

static bool is_due(const struct peer_counts *c, const struct peer *p)
{
    return (p->confirmed < c->version || (p->needs_check && c->has_counted)) && p->call == 0 &&
           !p->waits_for_tick;
}

/* Updates the fields that other threads read without the lock, and releases it. */
static void end_change(struct peer_counts *c)
{
    uint64_t confirmed = c->version;
    bool are_due = false;

    for (const struct peer *p = c->peers; p != NULL; p = p->hh.next) {
        are_due |= is_due(c, p);
        if (!p->is_silent && p->confirmed < confirmed)
            confirmed = p->confirmed;
    }
    if (confirmed > c->confirmed)
        c->confirmed = confirmed;
    c->are_due = are_due;
    pthread_rwlock_unlock(&c->lock);
}

struct peer_counts *peer_counts_new(void)
{
    struct peer_counts *c = calloc(1, sizeof *c);
    pthread_rwlockattr_t attr;

    if (c == NULL)
        return NULL;
    pthread_rwlockattr_init(&attr);
#ifdef __GLIBC__
    /* Without this, clients that publish all the time can hold up all changes. */
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
#endif
    pthread_rwlock_init(&c->lock, &attr);
    pthread_rwlockattr_destroy(&attr);
    return c;
}

void peer_counts_free(struct peer_counts **counts)
{
    struct peer_counts *c = *counts;

    *counts = NULL;
    if (c == NULL)
        return;
    while (c->peers != NULL)
        remove_peer(c, c->peers);
    table_clear(&c->own);
    pthread_rwlock_destroy(&c->lock);
    free(c);
}

static void follow(struct peer_counts *c, const struct view *view, uint16_t self)
{
    struct peer *next;

    for (struct peer *p = c->peers; p != NULL; p = next) {
        uint16_t member = view_find(view, &p->id);

        next = p->hh.next;
        if (!view_lives(view, member) || view->members[member].incarnation >> BOOTS_SHIFT != p->boots)
            remove_peer(c, p);
    }
    for (uint16_t i = 0; i < view->member_count; i++) {
        if (i != self && view_lives(view, i) && find_peer(c, &view->members[i].id) == NULL)
            add_peer(c, &view->members[i]);
    }
    if (self != NOBODY)
        c->boots = view->members[self].incarnation >> BOOTS_SHIFT;
}

void peer_counts_follow(struct peer_counts *c, const struct view *view, uint16_t self, uint64_t version)
{
    if (version <= c->followed)
        return;
    pthread_rwlock_wrlock(&c->lock);
    if (version > c->followed) {
        follow(c, view, self);
        c->followed = version;
    }
    end_change(c);
}

void peer_counts_tick(struct peer_counts *c, instant now)
{
    if (c->version == 0)
        return;
    pthread_rwlock_wrlock(&c->lock);
    if (c->has_counted && !is_before(now, c->check_at)) {
        c->check_at = after(now, (span){CHECK_MS});
        c->version++;
    }
    for (struct peer *p = c->peers; p != NULL; p = p->hh.next) {
        p->is_silent |= p->call != 0 && since(now, p->called).ms >= PEER_COUNTS_WAIT_MS;
        p->waits_for_tick = false;
    }
    end_change(c);
}

/* ---- the counts of this node ---- */

static void end_stream(struct peer *p)
{
    out_free(&p->backlog);
    p->backlog = (struct out){0};
    p->sent = (struct position){0};
}

static void begin_stream(struct peer_counts *c, struct peer *p)
{
    p->sent.stream = ++c->numbers;
    for (enum count_kind kind = 0; kind < COUNT_KINDS; kind++) {
        for (const struct count *own = c->own.of[kind]; own != NULL; own = own->hh.next)
            put_record(&p->backlog, &(struct record){kind, own->count, name_of(own)});
    }
    if (p->backlog.failed)
        end_stream(p);
}

static void add_to_streams(struct peer_counts *c, const struct record *r)
{
    for (struct peer *p = c->peers; p != NULL; p = p->hh.next) {
        if (p->sent.stream == 0)
            continue;
        put_record(&p->backlog, r);
        if (p->backlog.failed || out_pending(&p->backlog) > c->own.bytes + BACKLOG_BYTES)
            end_stream(p);
    }
}

void peer_counts_set(struct peer_counts *c, enum count_kind kind, struct slice name, uint32_t count)
{
    struct record r = {kind, count, name};

    pthread_rwlock_wrlock(&c->lock);
    if (table_get(&c->own, kind, name) != count && table_set(&c->own, &r, SIZE_MAX)) {
        add_to_streams(c, &r);
        c->has_counted = true;
        c->version++;
    }
    end_change(c);
}

uint64_t peer_counts_version(const struct peer_counts *c)
{
    return c->version;
}

uint64_t peer_counts_confirmed(const struct peer_counts *c)
{
    return c->confirmed;
}

/* ---- the counts of its peers ---- */

static uint64_t count_at(const struct peer *p, enum count_kind kind, struct slice name, bool with_patterns)
{
    uint64_t sum = table_get(&p->table, kind, name);

    for (const struct count *n = p->table.of[COUNT_PATTERN]; with_patterns && n != NULL; n = n->hh.next)
        sum += glob_matches(name_of(n), name) ? n->count : 0;
    return sum;
}

static uint64_t add_up(struct peer_counts *c, enum count_kind kind, struct slice name, bool with_patterns)
{
    uint64_t sum = 0;

    pthread_rwlock_rdlock(&c->lock);
    for (const struct peer *p = c->peers; p != NULL; p = p->hh.next)
        sum += count_at(p, kind, name, with_patterns);
    pthread_rwlock_unlock(&c->lock);
    return sum;
}

uint64_t peer_counts_sum(struct peer_counts *c, enum count_kind kind, struct slice name)
{
    return add_up(c, kind, name, false);
}

uint64_t peer_counts_receivers(struct peer_counts *c, enum count_kind kind, struct slice name)
{
    return add_up(c, kind, name, kind == COUNT_CHANNEL);
}

bool peer_counts_has_receiver(struct peer_counts *c, const struct node_id *peer, enum count_kind kind,
                              struct slice name)
{
    const struct peer *p;
    bool has_some;

    pthread_rwlock_rdlock(&c->lock);
    has_some = (p = find_peer(c, peer)) != NULL && count_at(p, kind, name, kind == COUNT_CHANNEL) > 0;
    pthread_rwlock_unlock(&c->lock);
    return has_some;
}

bool peer_counts_was_silent(struct peer_counts *c, const struct node_id *peer, instant from)
{
    const struct peer *p;
    bool was_silent;

    pthread_rwlock_rdlock(&c->lock);
    was_silent = (p = find_peer(c, peer)) == NULL || p->is_silent || !is_before(p->silence_ended, from);
    pthread_rwlock_unlock(&c->lock);
    return was_silent;
}

void peer_counts_list(struct peer_counts *c, enum count_kind kind, struct slice pattern, struct out *to)
{
    size_t mark = out_mark(to), listed = 0;
    uint8_t head[RESP_HEADER_MAX], *room;

    pthread_rwlock_rdlock(&c->lock);
    for (const struct peer *p = c->peers; p != NULL; p = p->hh.next) {
        for (const struct count *n = p->table.of[kind]; n != NULL; n = n->hh.next) {
            if (!glob_matches(pattern, name_of(n)) ||
                (room = out_room(to, RESP_BULK_MAX(name_of(n).len))) == NULL)
                continue;
            out_commit(to, resp_put_bulk(room, name_of(n)));
            listed++;
        }
    }
    pthread_rwlock_unlock(&c->lock);
    out_insert(to, mark, head, (size_t)(resp_put_array(head, listed) - head));
}

uint64_t peer_counts_ask_sizes(struct peer_counts *c)
{
    uint64_t version;

    pthread_rwlock_wrlock(&c->lock);
    version = c->sizes_version = ++c->version;
    end_change(c);
    return version;
}

struct store_db_count peer_counts_size(struct peer_counts *c, uint8_t db)
{
    struct store_db_count sum = {0};

    pthread_rwlock_rdlock(&c->lock);
    for (const struct peer *p = c->peers; p != NULL; p = p->hh.next) {
        for (size_t at = 0; at + SIZE_BYTES <= out_pending(&p->sizes); at += SIZE_BYTES) {
            if (p->sizes.data[at] != db)
                continue;
            sum.items += number_get(p->sizes.data + at + 1, 8);
            sum.expiring += number_get(p->sizes.data + at + 9, 8);
        }
    }
    pthread_rwlock_unlock(&c->lock);
    return sum;
}

/* ---- sending ---- */

bool peer_counts_are_due(const struct peer_counts *c)
{
    return c->are_due;
}

bool peer_counts_next(struct peer_counts *c, instant now, struct counts_call *call)
{
    struct peer *p;

    if (!c->are_due)
        return false;
    pthread_rwlock_wrlock(&c->lock);
    for (p = c->peers; p != NULL && !is_due(c, p); p = p->hh.next)
        ;
    if (p != NULL) {
        p->call = ++c->numbers;
        p->called = now;
        if (p->needs_check)
            p->confirmed = 0;
        p->needs_check = false;
        *call = (struct counts_call){.to = p->id, .number = p->call};
    }
    end_change(c);
    return p != NULL;
}

/* Returns NULL if the peer has gone since the call began, even if it is back. */
static struct peer *peer_of_call(const struct peer_counts *c, const struct counts_call *call)
{
    struct peer *p = find_peer(c, &call->to);

    return p != NULL && p->call == call->number ? p : NULL;
}

static void put_message(const struct peer_counts *c, const struct peer *p, struct counts_call *call,
                        struct out *to)
{
    const struct out *b = &p->backlog;
    struct slice all = b->len > 0 ? (struct slice){b->data + b->sent, out_pending(b)} : slice_of("");
    struct slice left = all;
    uint8_t head[MESSAGE_HEAD], *at;
    struct record r;

    while (call->len < MESSAGE_BYTES && cut_record(&left, &r))
        call->len = all.len - left.len;
    call->version = left.len == 0 ? c->version : p->confirmed;
    call->wants_sizes = p->confirmed < c->sizes_version;
    at = number_put(head, c->boots, 8);
    at = number_put(number_put(at, p->sent.stream, 8), p->sent.offset, 8);
    *at = call->wants_sizes;
    out_append(to, head, sizeof head);
    out_append(to, all.data, call->len);
}

bool peer_counts_put(struct peer_counts *c, struct counts_call *call, struct out *to)
{
    struct peer *p;
    bool has_stream;

    pthread_rwlock_wrlock(&c->lock);
    if ((p = peer_of_call(c, call)) != NULL && p->sent.stream == 0)
        begin_stream(c, p);
    if ((has_stream = p != NULL && p->sent.stream != 0))
        put_message(c, p, call, to);
    pthread_rwlock_unlock(&c->lock);
    return has_stream && !to->failed;
}

static void shorten_backlog(struct out *b, size_t len)
{
    CHECK(len <= out_pending(b));
    b->sent += len;
    if (b->sent == b->len) {
        out_clear(b, MESSAGE_BYTES);
    } else if (b->sent > b->len / 2) {
        b->len -= b->sent;
        memmove(b->data, b->data + b->sent, b->len);
        b->sent = 0;
    }
}

static void take_answer(struct peer *p, const struct counts_call *call, struct slice answer)
{
    if (p->is_silent)
        p->silence_ended = clock_steady();
    p->is_silent = false;
    if (!answer.data[0]) {
        p->waits_for_tick = p->sent.offset == 0; /* it may refuse the next stream, too */
        end_stream(p);
    }
    if (p->sent.stream == 0)
        return;
    shorten_backlog(&p->backlog, call->len);
    p->sent.offset += call->len;
    p->confirmed = call->version;
    if (call->wants_sizes) {
        out_clear(&p->sizes, 0);
        out_append(&p->sizes, answer.data + 1, answer.len - 1);
    }
}

void peer_counts_end(struct peer_counts *c, const struct counts_call *call, enum counts_end end,
                     struct slice answer)
{
    struct peer *p;

    pthread_rwlock_wrlock(&c->lock);
    if ((p = peer_of_call(c, call)) != NULL) {
        p->call = 0;
        if (end == COUNTS_ANSWERED && answer.len % SIZE_BYTES == 1)
            take_answer(p, call, answer);
        else if (end != COUNTS_POSTPONED)
            p->is_silent = p->waits_for_tick = true;
    }
    end_change(c);
}

/* ---- receiving ---- */

/* Returns false if records at this position do not continue what this node has. */
static bool continues(struct peer *p, struct position at)
{
    if (at.stream > p->received.stream && at.offset == 0) {
        table_clear(&p->table);
        p->received = at;
        p->needs_check = true;
    }
    return at.stream == p->received.stream && at.offset <= p->received.offset;
}

static size_t room_for(const struct peer_counts *c, const struct peer *p, size_t bytes_max)
{
    size_t used = 0;

    for (const struct peer *other = c->peers; other != NULL; other = other->hh.next)
        used += other != p ? other->table.bytes : 0;
    return used < bytes_max ? bytes_max - used : 0;
}

static struct counts_taken take_message(struct peer *p, struct slice message, size_t room, struct out *answer)
{
    struct position at = {number_get(message.data + 8, 8), number_get(message.data + 16, 8)};
    struct counts_taken taken = {.wants_sizes = message.data[MESSAGE_HEAD - 1]};
    struct slice left = skip(message, MESSAGE_HEAD);
    uint8_t is_in_step = continues(p, at);
    struct record r;

    while (cut_record(&left, &r)) {
        at.offset += RECORD_HEAD + r.name.len;
        if (is_in_step && at.offset > p->received.offset) {
            taken.dropped += !table_set(&p->table, &r, room);
            p->received = at;
        }
    }
    if ((taken.is_valid = left.len == 0))
        out_append(answer, &is_in_step, 1);
    return taken;
}

struct counts_taken peer_counts_take(struct peer_counts *c, const struct node_id *from, struct slice message,
                                     size_t bytes_max, struct out *answer)
{
    struct counts_taken taken = {0};
    struct peer *p;

    pthread_rwlock_wrlock(&c->lock);
    if (message.len >= MESSAGE_HEAD && (p = find_peer(c, from)) != NULL &&
        p->boots == number_get(message.data, 8))
        taken = take_message(p, message, room_for(c, p, bytes_max), answer);
    end_change(c);
    return taken;
}

void peer_counts_put_size(struct out *answer, uint8_t db, struct store_db_count size)
{
    uint8_t bytes[SIZE_BYTES];

    number_put(number_put(number_put(bytes, db, 1), size.items, 8), size.expiring, 8);
    out_append(answer, bytes, sizeof bytes);
}
