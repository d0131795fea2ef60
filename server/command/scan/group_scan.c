#include "server/command/scan/group_scan.h"

#include <inttypes.h>

#include <xxhash.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/command/tags.h"
#include "server/nodes/control/routes.h"
#include "server/store/visits.h"

enum { STEP_ITEMS = 64, PAGE_STEPS = 64, PAGE_BYTES = 8 * 1024 };

uint32_t group_scan_rank(const struct slice *names, uint32_t len, struct slice name)
{
    uint32_t low = 0;

    while (low < len) {
        uint32_t middle = low + (len - low) / 2;

        if (slice_compare(&names[middle], &name) <= 0)
            low = middle + 1;
        else
            len = middle;
    }
    return low;
}

/* The hash of the view would not do, because nodes may know different dead members. */
int64_t group_scan_layout(const struct worker *w)
{
    const struct routes *r = w->routes.routes;
    uint64_t hash = 0;

    if (r == NULL || r->pulls)
        return 0;
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        uint16_t holder = r->holders[g] == ROUTE_HERE ? r->self : r->holders[g];

        if (!view_lives(r->view, holder))
            return 0;
        hash = XXH3_64bits_withSeed(&r->view->members[holder].id, sizeof(struct node_id),
                                    hash + routes_boots(&r->view->members[holder]));
    }
    return (int64_t)(hash >> 2 | 1);
}

struct listing {
    const struct group_scan *scan;
    struct out *page;
};

static void put_match(struct out *page, uint32_t index, struct slice key)
{
    out_format(page, ":%" PRIu32 "\r\n", index);
    out_commit(page, resp_put_bulk(out_room(page, RESP_BULK_MAX(key.len)), key));
}

/* Each further prefix of the key is also a prefix of the last name that does not sort after the key. */
static void match_prefixes(void *arg, const struct scan_item *item)
{
    const struct listing *l = arg;
    struct slice start = item->key;

    for (uint32_t n = l->scan->len; (n = group_scan_rank(l->scan->names, n, start)) > 0;) {
        struct slice name = l->scan->names[--n];
        size_t common = 0;

        while (common < name.len && common < start.len && name.data[common] == start.data[common])
            common++;
        if (common == name.len)
            put_match(l->page, n, item->key);
        start.len = common;
    }
}

static void match_tags(void *arg, const struct scan_item *item)
{
    const struct listing *l = arg;
    uint8_t bytes[GROUP_SCAN_TAG_BYTES] = {0};
    struct slice name = {bytes, sizeof bytes};

    for (unsigned i = 0; i < item->tags_len; i++) {
        uint64_t tag;
        uint32_t n;

        memcpy(&tag, item->tags + i * sizeof tag, sizeof tag);
        number_put(bytes, tag, sizeof bytes);
        n = group_scan_rank(l->scan->names, l->scan->len, name);
        if (n > 0 && slice_equals(l->scan->names[n - 1], name))
            put_match(l->page, n - 1, item->key);
    }
}

static bool shares_keys(const struct server *server)
{
    struct joint_keys_sizes sizes = joint_keys_sizes(server->joint_keys);

    return sizes.away + sizes.guests > 0;
}

void group_scan_page(struct worker *w, const struct group_scan *scan, struct out *page)
{
    struct listing listing = {scan, page};
    bool has_shared = shares_keys(w->server);
    uint64_t cursor = scan->cursor;
    unsigned steps = 0;
    VISITS_ARE_FREE();

    do
        cursor = store_scan(w->server->store, scan->db, cursor, STEP_ITEMS, w->now,
                            scan->kind == GROUP_TAG ? match_tags : match_prefixes, &listing);
    while (cursor != 0 && ++steps < PAGE_STEPS && page->len < PAGE_BYTES);
    out_format(page, ":-1\r\n:%" PRIu64 "\r\n:%" PRId64 "\r\n:%d\r\n", cursor, group_scan_layout(w),
               has_shared || shares_keys(w->server));
}

static bool next_number(struct slice *page, int64_t *number)
{
    struct slice reply;

    return cut_reply(page, &reply) && cut_integer(reply, number);
}

bool group_page_cut_match(struct slice *page, uint32_t names, uint32_t *index, struct slice *key)
{
    struct slice left = *page, reply;
    int64_t number;

    if (!next_number(&left, &number) || number < 0 || number >= names || !cut_reply(&left, &reply) ||
        !cut_bulk(reply, key) || key->len > STORE_KEY_MAX)
        return false;
    *index = (uint32_t)number;
    *page = left;
    return true;
}

bool group_page_read_end(struct slice rest, struct group_page_end *end)
{
    int64_t mark;

    return next_number(&rest, &mark) && mark == -1 && next_number(&rest, &end->cursor) && end->cursor >= 0 &&
           next_number(&rest, &end->layout) && next_number(&rest, &end->has_joint_keys);
}

bool group_scan_is_asked(const struct request *rq)
{
    return rq->argc > GROUP_SCAN_WORDS && slice_is(rq->argv[1], "scan");
}

void group_scan_serve(struct exec *x, const struct request *rq)
{
    struct group_scan scan = {.kind = is_tag_word(rq->argv[2]) ? GROUP_TAG : GROUP_PREFIX,
                              .db = x->db,
                              .names = rq->argv + GROUP_SCAN_WORDS,
                              .len = rq->argc - GROUP_SCAN_WORDS};
    struct out page = {0};

    if (!slice_to_u64(rq->argv[3], &scan.cursor)) {
        reply_syntax_error(x);
        return;
    }
    group_scan_page(x->worker, &scan, &page);
    if (page.failed)
        reply_error(x, "OOM there is no memory for the reply");
    else
        reply_bulk(x, (struct slice){page.data, page.len});
    out_free(&page);
}
