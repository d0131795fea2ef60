/* scan_all.c - merges the replies of all nodes to SCAN 0, so that one call lists a small database. */
#include "protocol/cut.h"
#include "server/core/state.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/gather.h"

/* What one node has listed. */
struct scanned {
    const struct ask *part; /* NULL: this node */
    struct slice keys;
    size_t count;
    uint64_t at; /* the node's own cursor */
};

static bool read_scanned(struct slice left, struct scanned *s)
{
    struct slice word, cursor;
    size_t two;

    if (!cut_array(&left, &two) || !cut_reply(&left, &word) || !cut_bulk(word, &cursor) ||
        !slice_to_u64(cursor, &s->at) || !cut_array(&left, &s->count))
        return false;
    s->keys = left;
    return true;
}

/* Returns false if this member has not replied, for example because it has just joined the cluster. */
static bool scanned_by(const struct exec *x, const struct gather *g, struct slice own, uint16_t member,
                       struct scanned *s)
{
    const struct routes *routes = x->worker->routes.routes;

    s->part = NULL;
    if (member == routes->self)
        return read_scanned(own, s);
    for (uint32_t i = 0; i < g->parts_len; i++) {
        s->part = g->parts[i];
        if (node_id_compare(&s->part->to, &routes->view->members[member].id) == 0)
            return s->part->state == ASK_ANSWERED && read_scanned(s->part->reply, s);
    }
    return false;
}

/* Finds out how many members the reply can include. The last of them is the first one with more keys than it
 * has listed, and the next call continues there. Returns the number of keys, and sets `end` to the index
 * behind this member. */
static size_t count_keys(const struct exec *x, const struct gather *g, struct slice own, uint16_t *end,
                         uint64_t *cursor)
{
    enum { LISTED_KEYS_MAX = 10000 }; /* as many as one node lists */
    const struct view *view = x->worker->routes.routes->view;
    struct scanned s = {.at = 0};
    size_t keys = 0;

    *end = 0;
    for (uint16_t i = 0; i < view->member_count && s.at == 0 && keys < LISTED_KEYS_MAX; i++) {
        if (view->members[i].state == VIEW_FAILED)
            continue;
        if (!scanned_by(x, g, own, i, &s))
            break;
        keys += s.count;
        *cursor = scan_next(view, i, s.at);
        *end = i + 1;
    }
    return keys;
}

static void put_keys(struct exec *x, const struct gather *g, struct slice own, uint16_t end)
{
    const struct view *view = x->worker->routes.routes->view;
    struct scanned s;

    for (uint16_t i = 0; i < end; i++) {
        if (view->members[i].state == VIEW_FAILED || !scanned_by(x, g, own, i, &s))
            continue;
        if (s.part != NULL)
            ask_put(s.part, s.keys, x->out);
        else
            reply_raw(x, s.keys.data, s.keys.len);
    }
}

bool everywhere_merge_scans(struct exec *x, const struct gather *g)
{
    struct out copy = {.limit = x->out->limit};
    uint64_t cursor = 0;
    struct slice own;
    uint8_t text[20];
    uint16_t end;
    size_t keys;

    if (x->out->failed || x->out->len == g->mark || x->out->data[g->mark] != '*')
        return true;
    out_append(&copy, x->out->data + g->mark, x->out->len - g->mark);
    own = (struct slice){copy.data, copy.len};
    out_rollback(x->out, g->mark);
    if (copy.failed) {
        x->out->failed = true;
        end = 1;
    } else if (keys = count_keys(x, g, own, &end, &cursor), end > 0) {
        reply_array(x, 2);
        reply_bulk(x, (struct slice){text, u64_to_text(text, cursor)});
        reply_array(x, keys);
        put_keys(x, g, own, end);
    }
    out_free(&copy);
    return end > 0;
}
