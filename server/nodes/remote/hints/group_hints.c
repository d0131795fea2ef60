#include "server/nodes/remote/hints/group_hints.h"

#include <stdlib.h>

#include <utlist.h>

#include "protocol/cut.h"
#include "server/base/check.h"
#include "server/command/delete_guard.h"
#include "server/command/scan/group_scan.h"
#include "server/command/tags.h"
#include "server/nodes/remote/hints/hint_filter.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/link/link.h"

enum {
    BYTES_MAX = 4 << 20,
    BATCH_BYTES = 256 << 10,
    GROUP_BYTES = 56, /* beside its name */
    CALLS_MAX = 8,
    CALLS_SHARE = 8, /* of cluster-calls-max */
    RETRY_MS = 50,
    PAUSE_MAX_MS = 3600 * 1000,
    JOINT_PASSES = 3,
    BLOCK_NAME_BYTES = 4 + 8
};

struct group_batch {
    struct group_batch *next, *prev;
    enum saved_hint_kind kind; /* with SAVED_HINT_FILTERED, its only name is the empty prefix */
    uint8_t db;
    struct slice *words; /* of the request for a page. The batch owns the names */
    struct delete_guard *guards;
    uint32_t len;
    size_t bytes;
    int64_t layout; /* when its last pass began */
    unsigned stable_passes;
    span pause;
    instant due;
};

/* The part of a pass at one node. */
struct node_scan {
    struct group_hints *all;
    struct node_id node;
    uint64_t cursor;
    instant due;
    bool is_sent, was_late, has_ended;
};

struct group_hints {
    struct timer timer; /* must be the first member; see on_timer() */
    struct worker *worker;
    struct hints *hints;
    struct group_batch *waiting;
    size_t bytes;
    struct hint_filter *filter; /* or NULL */
    struct pass {
        struct group_batch *batch; /* NULL between two passes */
        struct node_scan *scans;
        size_t len;
        unsigned sent;
        bool has_moves, has_joint_keys;
    } pass;
};

static void wake_in(struct group_hints *all, int64_t ms)
{
    (void)timers_set(&all->worker->timers, &all->timer, after(all->worker->steady, (span){ms}));
}

/* ---- batches ---- */

static struct slice *names_of(const struct group_batch *b)
{
    return b->words + GROUP_SCAN_WORDS;
}

static void group_batch_free(struct group_hints *all, struct group_batch *b)
{
    atomic_fetch_sub_explicit(&all->worker->server->hints, b->len, memory_order_relaxed);
    all->bytes -= b->bytes;
    for (uint32_t i = 0; i < b->len; i++)
        free((void *)(uintptr_t)names_of(b)[i].data);
    free(b->words);
    free(b->guards);
    free(b);
}

static bool grow(struct group_batch *b)
{
    struct slice *words = realloc(b->words, (GROUP_SCAN_WORDS + b->len + 1) * sizeof *words);
    struct delete_guard *guards;

    if (words == NULL)
        return false;
    b->words = words;
    if ((guards = realloc(b->guards, (b->len + 1) * sizeof *guards)) == NULL)
        return false;
    b->guards = guards;
    return true;
}

static bool insert(struct group_hints *all, struct group_batch *b, struct slice name,
                   struct delete_guard guard)
{
    uint32_t at = b->len > 0 ? group_scan_rank(names_of(b), b->len, name) : 0;
    uint8_t *copy;

    if (at > 0 && slice_equals(names_of(b)[at - 1], name)) {
        delete_guard_merge(&b->guards[at - 1], &guard);
        return true;
    }
    if ((all->bytes >= BYTES_MAX && name.len > 0) || !grow(b) || (copy = malloc(name.len + 1)) == NULL)
        return false;
    memcpy(copy, name.data, name.len);
    memmove(names_of(b) + at + 1, names_of(b) + at, (b->len - at) * sizeof name);
    memmove(b->guards + at + 1, b->guards + at, (b->len - at) * sizeof guard);
    names_of(b)[at].data = copy;
    names_of(b)[at].len = name.len;
    b->guards[at] = guard;
    b->len++;
    b->bytes += GROUP_BYTES + name.len;
    all->bytes += GROUP_BYTES + name.len;
    atomic_fetch_add_explicit(&all->worker->server->hints, 1, memory_order_relaxed);
    return true;
}

static bool add_to_batch(struct group_hints *all, enum saved_hint_kind kind, uint8_t db, struct slice name,
                         struct delete_guard guard)
{
    struct group_batch *b = all->waiting;

    while (b != NULL && (b->kind != kind || b->db != db || b->bytes >= BATCH_BYTES))
        b = b->next;
    if (b != NULL) {
        b->stable_passes = 0;
        b->pause.ms = b->due.ms = 0;
        return insert(all, b, name, guard);
    }
    if ((b = malloc(sizeof *b)) == NULL)
        return false;
    *b = (struct group_batch){.kind = kind, .db = db};
    if (!insert(all, b, name, guard)) {
        group_batch_free(all, b);
        return false;
    }
    DL_APPEND(all->waiting, b);
    return true;
}

static void add(struct group_hints *all, enum saved_hint_kind kind, uint8_t db, struct slice name,
                struct delete_guard guard)
{
    if (!add_to_batch(all, kind, db, name, guard)) {
        hints_report_limit(all->hints);
        if (!add_to_batch(all, SAVED_HINT_PREFIX, db, slice_of(""), guard))
            hints_report_drop(all->hints, "out of memory");
    }
    if (all->timer.place == 0)
        wake_in(all, RETRY_MS);
}

void group_hints_note(struct group_hints *all, int db, const struct request *rq, struct delete_guard guard)
{
    enum group_kind kind = is_tag_word(rq->argv[1]) ? GROUP_TAG : GROUP_PREFIX;
    uint8_t tag[GROUP_SCAN_TAG_BYTES];

    if (!groups_fit_at_all(kind, rq->argv + 2, rq->argc - 2))
        return;
    for (uint32_t i = 2; i < rq->argc; i++) {
        struct slice name = rq->argv[i];

        if (kind == GROUP_TAG) {
            number_put(tag, group_tag(name), sizeof tag);
            name = (struct slice){tag, sizeof tag};
        }
        if (name.len > STORE_KEY_MAX)
            continue;
        add(all, kind == GROUP_TAG ? SAVED_HINT_TAG : SAVED_HINT_PREFIX, (uint8_t)db, name, guard);
        counter_add(&all->worker->counters, hints_stored, 1);
    }
}

/* ---- keys without a hint ---- */

static bool open_filter(struct group_hints *all)
{
    if (all->filter == NULL && (all->filter = calloc(1, sizeof *all->filter)) == NULL)
        hints_report_drop(all->hints, "out of memory");
    return all->filter != NULL;
}

void group_hints_remember(struct group_hints *all, uint8_t db, struct slice name, struct delete_guard guard)
{
    if (open_filter(all))
        hint_filter_add(all->filter, db, name, guard);
}

void group_hints_find_remembered(struct group_hints *all, uint8_t db)
{
    instant now = clock_items();

    if (open_filter(all))
        add(all, SAVED_HINT_FILTERED, db, slice_of(""),
            (struct delete_guard){.locks_after = now, .values_after = now});
}

void group_hints_forget(struct group_hints *all)
{
    if (all->bytes > 0)
        return;
    free(all->filter);
    all->filter = NULL;
}

/* ---- scanning one node ---- */

static bool read_page(struct node_scan *s, struct slice page)
{
    struct pass *pass = &s->all->pass;
    const struct group_batch *b = pass->batch;
    struct group_page_end end;
    struct slice key;
    uint32_t index;

    while (group_page_cut_match(&page, b->len, &index, &key)) {
        struct delete_guard guard = b->guards[index];

        if (b->kind != SAVED_HINT_FILTERED || hint_filter_find(s->all->filter, b->db, key, &guard))
            hints_add(s->all->hints, b->db, key, guard);
    }
    if (!group_page_read_end(page, &end))
        return false;
    pass->has_moves |= end.layout == 0 || end.layout != b->layout;
    pass->has_joint_keys |= end.has_joint_keys != 0;
    s->cursor = (uint64_t)end.cursor;
    s->has_ended = end.cursor == 0;
    wake_in(s->all, 1);
    return true;
}

static void give_up(struct node_scan *s)
{
    hints_report_drop(s->all->hints, "a node cannot list the keys of a group");
    s->has_ended = true;
}

static void on_page(void *arg, struct call *call, const struct call_answer *answer)
{
    struct node_scan *s = arg;
    struct slice page;

    (void)call;
    s->all->pass.sent--;
    s->is_sent = false;
    s->was_late |= answer->end == CALL_REFUSED;
    if (answer->end == CALL_TOO_LONG)
        give_up(s);
    else if (answer->end != CALL_ANSWERED || !cut_bulk(answer->bytes, &page) || !read_page(s, page))
        s->due = after(s->all->worker->steady, (span){RETRY_MS});
}

static void ask_for_page(struct node_scan *s, uint16_t member)
{
    struct worker *w = s->all->worker;
    struct group_batch *b = s->all->pass.batch;
    struct request rq = {.argv = b->words, .argc = GROUP_SCAN_WORDS + b->len};
    struct call_options o = hints_call_options(w, b->db, s->was_late);
    uint8_t cursor[20];

    o.flags = PEER_LOCAL;
    o.done = on_page;
    o.arg = s;
    rq.argv[0] = slice_of("invalidategroup");
    rq.argv[1] = slice_of("scan");
    rq.argv[2] = slice_of(b->kind == SAVED_HINT_TAG ? "tag" : "prefix");
    rq.argv[3] = (struct slice){cursor, u64_to_text(cursor, s->cursor)};
    s->is_sent = call_begin(w, member, &rq, &o) != NULL;
    s->all->pass.sent += s->is_sent;
}

static void scan_here(struct node_scan *s)
{
    struct worker *w = s->all->worker;
    const struct group_batch *b = s->all->pass.batch;
    struct group_scan scan = {b->kind == SAVED_HINT_TAG ? GROUP_TAG : GROUP_PREFIX,
                              server_db(w->server, b->db), names_of(b), b->len, s->cursor};
    struct out page = {0};

    group_scan_page(w, &scan, &page);
    if (page.failed || !read_page(s, (struct slice){page.data, page.len}))
        give_up(s);
    out_free(&page);
}

static bool may_call(const struct group_hints *all)
{
    return all->pass.sent < CALLS_MAX &&
           all->pass.sent * CALLS_SHARE < (unsigned)option_live(all->worker->exec.options, cluster_calls_max);
}

static void scan_next_page(struct node_scan *s)
{
    struct worker *w = s->all->worker;
    const struct routes *r = w->routes.routes;
    uint16_t member = view_find(r->view, &s->node);

    if (!view_lives(r->view, member))
        s->has_ended = s->all->pass.has_moves = true;
    else if (member == r->self)
        scan_here(s);
    else if (may_call(s->all) && link_is_up(links_to(w->links, member)))
        ask_for_page(s, member);
}

/* ---- passes ---- */

/* If the slots have come to rest since a batch's last pass, its pause is over. */
static struct group_batch *find_due(const struct group_hints *all, int64_t layout)
{
    const struct worker *w = all->worker;

    for (struct group_batch *b = all->waiting; b != NULL; b = b->next) {
        if (layout != 0 && layout != b->layout && w->routes.routes->view->moving == 0)
            b->pause.ms = b->due.ms = 0;
        if (!is_before(w->steady, b->due))
            return b;
    }
    return NULL;
}

static void begin_pass(struct group_hints *all)
{
    const struct view *view = all->worker->routes.routes->view;
    int64_t layout = group_scan_layout(all->worker);
    struct pass pass = {.batch = find_due(all, layout)};

    if (pass.batch == NULL || (pass.scans = calloc(view->member_count, sizeof *pass.scans)) == NULL)
        return;
    DL_DELETE(all->waiting, pass.batch);
    pass.batch->layout = layout;
    for (uint16_t i = 0; i < view->member_count; i++) {
        if (view_lives(view, i))
            pass.scans[pass.len++] = (struct node_scan){.all = all, .node = view->members[i].id};
    }
    all->pass = pass;
}

static void end_pass(struct group_hints *all, bool is_stable)
{
    struct group_batch *b = all->pass.batch;

    CHECK(all->pass.sent == 0);
    if (is_stable && (!all->pass.has_joint_keys || ++b->stable_passes == JOINT_PASSES)) {
        counter_add(&all->worker->counters, hints_delivered, b->len);
        group_batch_free(all, b);
    } else {
        if (b->pause.ms < PAUSE_MAX_MS)
            b->pause.ms = 2 * b->pause.ms + RETRY_MS;
        b->due = after(all->worker->steady, b->pause);
        DL_APPEND(all->waiting, b);
    }
    free(all->pass.scans);
    all->pass = (struct pass){0};
}

static void continue_pass(struct group_hints *all)
{
    struct pass *pass = &all->pass;
    bool has_ended = true;

    for (struct node_scan *s = pass->scans; s < pass->scans + pass->len; s++) {
        if (!s->has_ended && !s->is_sent && !is_before(all->worker->steady, s->due) &&
            hints_are_few(all->hints))
            scan_next_page(s);
        has_ended &= s->has_ended;
    }
    if (!has_ended)
        return;
    end_pass(all, !pass->has_moves && group_scan_layout(all->worker) == pass->batch->layout);
    wake_in(all, 1);
}

static void on_timer(struct timer *timer)
{
    struct group_hints *all = (struct group_hints *)timer;

    if (all->bytes == 0)
        return;
    wake_in(all, RETRY_MS);
    if (all->pass.batch == NULL && all->worker->routes.routes != NULL &&
        everywhere_serves(&all->worker->exec))
        begin_pass(all);
    if (all->pass.batch != NULL)
        continue_pass(all);
}

/* ---- all groups of a worker ---- */

struct group_hints *group_hints_new(struct worker *w, struct hints *hints)
{
    struct group_hints *all = malloc(sizeof *all);

    if (all != NULL)
        *all = (struct group_hints){.timer.fire = on_timer, .worker = w, .hints = hints};
    return all;
}

static void save_filter(const struct hint_filter *filter, struct out *records)
{
    uint8_t name[BLOCK_NAME_BYTES];

    for (uint32_t i = 0; i < HINT_FILTER_BLOCKS; i++) {
        const struct hint_block *block = &filter->blocks[i];

        if (block->bits == 0)
            continue;
        number_put(number_put(name, i, 4), block->bits, 8);
        hints_file_put(
            records, &(struct saved_hint){SAVED_HINT_BLOCK, 0, hint_block_guard(block), {name, sizeof name}});
    }
}

void group_hints_restore(struct group_hints *all, const struct saved_hint *h)
{
    if (h->kind == SAVED_HINT_FILTERED)
        group_hints_find_remembered(all, h->db);
    else if (h->kind != SAVED_HINT_BLOCK)
        add(all, h->kind, h->db, h->name, h->guard);
    else if (h->name.len == BLOCK_NAME_BYTES && open_filter(all))
        hint_filter_merge(all->filter, (uint32_t)number_get(h->name.data, 4), number_get(h->name.data + 4, 8),
                          h->guard);
}

void group_hints_free(struct group_hints **group_hints, struct out *records)
{
    struct group_hints *all = *group_hints;

    *group_hints = NULL;
    timers_cancel(&all->worker->timers, &all->timer);
    if (all->pass.batch != NULL)
        end_pass(all, false);
    if (all->filter != NULL && all->waiting != NULL)
        save_filter(all->filter, records);
    for (struct group_batch *b; (b = all->waiting) != NULL;) {
        DL_DELETE(all->waiting, b);
        for (uint32_t i = 0; i < b->len; i++)
            hints_file_put(records, &(struct saved_hint){b->kind, b->db, b->guards[i], names_of(b)[i]});
        group_batch_free(all, b);
    }
    CHECK(all->bytes == 0);
    free(all->filter);
    free(all);
}
