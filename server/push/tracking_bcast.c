/* tracking_bcast.c - client tracking in BCAST mode: keeps the prefixes that clients track, and sends the
 * clients the changed keys that match. tracking.c collects these keys in worker->bcast. */
#include <stdlib.h>

#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/push/push.h"
#include "server/push/tracking_inside.h"

struct tracking_prefix {
    UT_hash_handle hh;
    post_address *to;
    uint32_t to_len, to_cap;
    size_t len;
    /* True: for clients that need the changes of all nodes; this byte is a part of the hash key. */
    uint8_t wide;
    uint8_t name[];
};

/* ---- BCAST ---- */

struct changed_names {
    struct slice *names; /* sorted by their bytes, without duplicates */
    bool *own;           /* true if only the client with NOLOOP has changed the key */
    size_t len;
};

/* Returns an array of the names that begin with the prefix. *n is their number. */
static struct blob *names_with_prefix(const struct changed_names *c, struct slice prefix, bool skip_own,
                                      struct slice *scratch, size_t *n)
{
    size_t first = 0, end = c->len;

    while (first < end) {
        size_t middle = first + (end - first) / 2;

        if (slice_compare(&c->names[middle], &prefix) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    *n = 0;
    for (size_t i = first; i < c->len && slice_begins_with(c->names[i], prefix); i++) {
        if (!skip_own || !c->own[i])
            scratch[(*n)++] = c->names[i];
    }
    return *n > 0 ? push_words(scratch, *n) : NULL;
}

static bool is_among(const struct tracking_prefix *prefix, post_address who)
{
    for (uint32_t i = 0; i < prefix->to_len; i++) {
        if (prefix->to[i] == who)
            return true;
    }
    return false;
}

static void tell_but_one(struct tracking *t, const struct tracking_prefix *prefix, struct blob *body,
                         post_address but)
{
    for (uint32_t i = 0; i < prefix->to_len; i++) {
        if (prefix->to[i] != but)
            post_later(t->server, WORKER_MSG_CHANGED, body, but, &prefix->to[i], 1);
    }
}

/* Sends the changed names to the clients of a prefix. Must be called under the lock of the prefixes. `writer`
 * does not get its own changes. Other nodes get all changes, together with the number of the writer. */
static void tell_prefix(struct tracking *t, const struct tracking_prefix *prefix,
                        const struct changed_names *c, struct slice *scratch, post_address writer)
{
    struct slice name = {prefix->name, prefix->len};
    size_t n;
    struct blob *body = names_with_prefix(c, name, false, scratch, &n);

    if (n == 0)
        return;
    for (size_t i = 0; i < n; i++)
        receipts_note_key(post_me(), scratch[i]);
    if (body == NULL) {
        post_everybody(t->server, WORKER_MSG_ALL_INVALID);
        return;
    }
    if (writer == 0 || !is_among(prefix, writer)) {
        post_later(t->server, WORKER_MSG_CHANGED, body, writer, prefix->to, prefix->to_len);
    } else {
        tell_but_one(t, prefix, body, writer);
        blob_unpin(&body);
        body = names_with_prefix(c, name, true, scratch, &n);
        if (body != NULL)
            post_later(t->server, WORKER_MSG_CHANGED, body, 0, &writer, 1);
        else if (n > 0)
            post_everybody(t->server, WORKER_MSG_ALL_INVALID);
    }
    receipts_await_batch(post_me());
    blob_unpin(&body);
}

struct gathered {
    struct slice name; /* must be first, because slice_compare() reads it */
    bool own;
};

/* Sorts the collected names and removes duplicates. Returns false if memory is short. */
static bool sort_names(const struct out *bytes, struct changed_names *c)
{
    size_t count = 0, n = 0;
    struct changed_key head;
    struct gathered *all;

    for (size_t at = 0; at < bytes->len; at += sizeof head + head.len, count++)
        memcpy(&head, bytes->data + at, sizeof head);
    all = calloc(count, sizeof *all);
    c->names = calloc(count, sizeof *c->names);
    c->own = calloc(count, sizeof *c->own);
    if (all == NULL || c->names == NULL || c->own == NULL) {
        free(all);
        return false;
    }
    for (size_t at = 0; at < bytes->len; at += sizeof head + head.len) {
        memcpy(&head, bytes->data + at, sizeof head);
        all[n++] = (struct gathered){{bytes->data + at + sizeof head, head.len}, head.own};
    }
    qsort(all, n, sizeof *all, slice_compare);
    for (size_t i = 0; i < n; i++) {
        if (c->len > 0 && slice_equals(c->names[c->len - 1], all[i].name)) {
            c->own[c->len - 1] = c->own[c->len - 1] && all[i].own;
            continue;
        }
        c->names[c->len] = all[i].name;
        c->own[c->len++] = all[i].own;
    }
    free(all);
    return true;
}

/* Tells the clients that track prefixes which keys have changed. Returns false if memory is short. */
static bool tell_prefixes(struct tracking *t, struct worker *w)
{
    struct changed_names changed = {0};
    struct slice *scratch = NULL;
    bool done = sort_names(&w->bcast, &changed) && (scratch = calloc(changed.len, sizeof *scratch)) != NULL;

    if (done) {
        LOCKED(&t->prefixes_lock);

        for (struct tracking_prefix *p = t->prefixes; p != NULL; p = p->hh.next)
            tell_prefix(t, p, &changed, scratch, w->bcast_writer);
    }
    free(scratch);
    free(changed.names);
    free(changed.own);
    return done;
}

void tracking_flush(struct worker *w)
{
    if (w->bcast.len == 0 && !w->bcast_lost)
        return;
    if (w->bcast_lost || !tell_prefixes(w->server->tracking, w)) {
        counter_add(w->exec.counters, tracking_overflows, 1);
        post_everybody(w->server, WORKER_MSG_ALL_INVALID);
    }
    out_clear(&w->bcast, 4096);
    w->bcast_lost = false;
    w->bcast_writer = 0;
}

/* ---- changes at other nodes ---- */

void tracking_heard_all(struct server *server, struct slice *names, size_t len, post_address but)
{
    struct tracking *t = server->tracking;
    struct slice *scratch = calloc(len, sizeof *scratch);
    bool *own = calloc(len, sizeof *own);
    struct changed_names changed = {.names = names, .own = own, .len = len};

    for (size_t i = 0; i < len && own != NULL; i++)
        own[i] = but != 0;
    if (scratch == NULL || own == NULL) {
        post_everybody(server, WORKER_MSG_ALL_INVALID);
    } else {
        LOCKED(&t->prefixes_lock);

        for (struct tracking_prefix *p = t->prefixes; p != NULL; p = p->hh.next) {
            if (p->wide)
                tell_prefix(t, p, &changed, scratch, but);
        }
    }
    free(scratch);
    free(own);
}

/* Removes prefixes that begin with another one of the list, because their changes would be sent twice.
 * Returns how many are left. */
static size_t drop_covered(struct slice *prefixes, size_t n)
{
    size_t left = 0;

    qsort(prefixes, n, sizeof *prefixes, slice_compare);
    for (size_t i = 0; i < n; i++) {
        if (left == 0 || !slice_begins_with(prefixes[i], prefixes[left - 1]))
            prefixes[left++] = prefixes[i];
    }
    return left;
}

struct blob *tracking_wide(struct tracking *t)
{
    struct slice *names;
    struct blob *all = NULL;
    size_t n = 0;

    pthread_mutex_lock(&t->prefixes_lock);
    names = malloc((COUNT(prefixes_len) + 1) * sizeof *names);
    for (struct tracking_prefix *p = t->prefixes; p != NULL && names != NULL; p = p->hh.next) {
        if (p->wide)
            names[n++] = (struct slice){p->name, p->len};
    }
    if (names != NULL)
        all = push_words(names, drop_covered(names, n));
    pthread_mutex_unlock(&t->prefixes_lock);
    free(names);
    return all;
}

uint64_t tracking_wide_version(const struct tracking *t)
{
    return atomic_load_explicit(&t->wide_version, memory_order_acquire);
}

void tracking_wide_confirm(struct tracking *t, uint64_t version)
{
    t->wide_confirmed = version;
}

bool tracking_wide_is_confirmed(const struct tracking *t)
{
    return t->wide_confirmed == t->wide_version;
}

/* ---- prefixes ---- */

static size_t prefix_bytes(const struct tracking_prefix *p)
{
    return sizeof *p + p->len;
}

static bool prefix_join(struct tracking_prefix *p, post_address who)
{
    if (p->to_len == p->to_cap) {
        uint32_t cap = p->to_cap > 0 ? 2 * p->to_cap : 2;
        post_address *to = realloc(p->to, cap * sizeof *to);

        if (to == NULL)
            return false;
        p->to = to;
        p->to_cap = cap;
    }
    p->to[p->to_len++] = who;
    return true;
}

static void prefix_leave(struct tracking *t, struct tracking_prefix *p, post_address who)
{
    for (uint32_t i = 0; i < p->to_len; i++) {
        if (p->to[i] == who) {
            p->to[i] = p->to[--p->to_len];
            break;
        }
    }
    if (p->to_len > 0)
        return;
    HASH_DEL(t->prefixes, p);
    if (p->wide)
        atomic_fetch_add_explicit(&t->wide_version, 1, memory_order_release);
    SUB(prefixes_len, 1);
    SUB(prefix_bytes, prefix_bytes(p));
    free(p->to);
    free(p);
}

static struct tracking_prefix *prefix_of(struct tracking *t, struct slice name, bool wide)
{
    struct tracking_prefix *fresh = calloc(1, sizeof *fresh + name.len), *known;

    if (fresh == NULL)
        return NULL;
    fresh->len = name.len;
    fresh->wide = wide;
    if (name.len > 0)
        memcpy(fresh->name, name.data, name.len);
    HASH_FIND(hh, t->prefixes, &fresh->wide, 1 + name.len, known);
    if (known == NULL)
        HASH_ADD_KEYPTR(hh, t->prefixes, &fresh->wide, 1 + fresh->len, fresh);
    if (known != NULL || fresh->hh.tbl == NULL) {
        free(fresh);
        return known;
    }
    if (wide)
        atomic_fetch_add_explicit(&t->wide_version, 1, memory_order_release);
    ADD(prefixes_len, 1);
    ADD(prefix_bytes, prefix_bytes(fresh));
    return fresh;
}

struct slice tracking_prefix_name(const struct push *push, uint32_t i)
{
    return (struct slice){push->tracking.prefixes[i]->name, push->tracking.prefixes[i]->len};
}

static int by_name(const void *a, const void *b)
{
    const struct tracking_prefix *left = *(struct tracking_prefix *const *)a;
    const struct tracking_prefix *right = *(struct tracking_prefix *const *)b;
    struct slice names[] = {{left->name, left->len}, {right->name, right->len}};

    return slice_compare(&names[0], &names[1]);
}

void tracking_sort_prefixes(struct push *push)
{
    if (push->tracking.prefixes_len > 1)
        qsort(push->tracking.prefixes, push->tracking.prefixes_len, sizeof(struct tracking_prefix *),
              by_name);
}

static bool list_prefix(struct push *push, struct tracking_prefix *p)
{
    struct tracking_state *state = &push->tracking;

    if (state->prefixes_len == state->prefixes_cap) {
        uint32_t cap = state->prefixes_cap > 0 ? 2 * state->prefixes_cap : 2;
        struct tracking_prefix **list = realloc(state->prefixes, cap * sizeof(*list));

        if (list == NULL)
            return false;
        state->prefixes = list;
        state->prefixes_cap = cap;
    }
    state->prefixes[state->prefixes_len++] = p;
    return true;
}

static bool prefix_fits(struct exec *x, struct slice name)
{
    struct tracking *t = x->server->tracking;

    return name.len <= STORE_KEY_MAX &&
           COUNT(prefixes_used) < (uint64_t)option_live(x->options, tracking_max_prefixes) &&
           COUNT(prefix_bytes) + name.len <= bytes_max(t);
}

bool tracking_add_prefix(struct exec *x, struct push *push, struct slice name)
{
    struct tracking *t = x->server->tracking;
    post_address who = address_of(push->session);
    /* Clients that know the cluster have connections to all nodes, and each node reports its own changes. */
    bool wide = push->session->dialect != DIALECT_PEER && !push->session->redirects;
    struct tracking_prefix *p;
    bool done = false;

    if (!prefix_fits(x, name))
        return false;
    pthread_mutex_lock(&t->prefixes_lock);
    if ((p = prefix_of(t, name, wide)) != NULL) {
        done = prefix_join(p, who) && list_prefix(push, p);
        if (!done)
            prefix_leave(t, p, who);
    }
    pthread_mutex_unlock(&t->prefixes_lock);
    if (done)
        ADD(prefixes_used, 1);
    return done;
}

void tracking_remove_prefixes(struct tracking *t, struct push *push)
{
    struct tracking_state *state = &push->tracking;

    pthread_mutex_lock(&t->prefixes_lock);
    for (uint32_t i = 0; i < state->prefixes_len; i++)
        prefix_leave(t, state->prefixes[i], address_of(push->session));
    pthread_mutex_unlock(&t->prefixes_lock);
    SUB(prefixes_used, state->prefixes_len);
    free(state->prefixes);
}
