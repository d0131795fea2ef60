/* stream_remove.c - XDELEX and XACKDEL: remove entries, and say what happens to groups that still need them.
 */
#include "server/command/handlers.h"
#include "server/command/stream/stream_refs.h"

struct removal {
    enum stream_refs refs;
    uint32_t first, count;
};

/* The results for each entry. */
enum { NO_ENTRY = -1, REMOVED = 1, STILL_NEEDED = 2 };

static bool read_entry_ids(struct exec *x, const struct request *rq, uint32_t *i, struct removal *r)
{
    struct stream_id id;
    int64_t count;

    if (*i + 1 >= rq->argc || !slice_to_i64(rq->argv[*i + 1], &count) || count <= 0)
        return reply_err(x, "Number of IDs must be a positive integer");
    if (count > (int64_t)rq->argc - *i - 2)
        return reply_err(x, "The `numids` parameter must match the number of arguments");
    r->first = *i + 2;
    r->count = (uint32_t)count;
    for (uint32_t k = 0; k < r->count; k++) {
        if (!read_stream_id(x, rq->argv[r->first + k], 0, &id))
            return false;
    }
    *i = r->first + r->count;
    return true;
}

static bool read_removal(struct exec *x, const struct request *rq, uint32_t i, struct removal *r)
{
    *r = (struct removal){0};
    while (i < rq->argc) {
        if (r->count == 0 && slice_is(rq->argv[i], "ids")) {
            if (!read_entry_ids(x, rq, &i, r))
                return false;
            continue;
        }
        if (!stream_refs_read(rq->argv[i], &r->refs))
            return reply_syntax_error(x);
        i++;
    }
    return r->count > 0 || reply_syntax_error(x);
}

/* `group` is NULL for XDELEX. XACKDEL removes only entries that are pending in its group. */
static void remove_entries(struct exec *x, const struct request *rq, const struct slice *group,
                           const struct removal *r)
{
    struct key key = exec_key(x, rq, 1);
    struct stream_group *g = NULL;
    struct writing w;
    bool removed = false;

    if (!stream_open(x, &key, &w))
        return;
    if (group != NULL)
        g = stream_group_find(w.image, *group);
    reply_array(x, r->count);
    for (uint32_t i = 0; i < r->count; i++) {
        struct stream_id id = {0};
        int result = REMOVED;

        parse_stream_id(rq->argv[r->first + i], 0, &id);
        if (group != NULL && (g == NULL || !stream_drop_pending(&w, g, id))) {
            reply_integer(x, NO_ENTRY);
            continue;
        }
        /* The groups come first, because an entry may still be pending after it was deleted. */
        if (!stream_refs_let_go(&w, r->refs, id))
            result = STILL_NEEDED;
        else if (group == NULL && !stream_has(w.image, id))
            result = NO_ENTRY;
        else
            removed |= stream_drop_entry(&w, id);
        w.changed |= group != NULL || result == REMOVED;
        reply_integer(x, result);
    }
    stream_close(&w, removed ? "xdel" : NULL);
}

void cmd_xdelex(struct exec *x, struct request *rq)
{
    struct removal r;

    if (read_removal(x, rq, 2, &r))
        remove_entries(x, rq, NULL, &r);
}

void cmd_xackdel(struct exec *x, struct request *rq)
{
    struct removal r;

    if (read_removal(x, rq, 3, &r))
        remove_entries(x, rq, &rq->argv[2], &r);
}
