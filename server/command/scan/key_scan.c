#include "server/command/scan/key_scan.h"

#include <strings.h>

#include "protocol/peer.h"
#include "protocol/resp.h"
#include "server/base/glob.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/command/arguments.h"
#include "server/command/type.h"
#include "server/journal/core/journal.h"
#include "server/push/park.h"
#include "server/store/visits.h"

static bool wants_type(const struct scan_words *words, const char *type)
{
    return words->any_type || (words->type.len == strlen(type) &&
                               strncasecmp((const char *)words->type.data, type, words->type.len) == 0);
}

static bool is_of_type(const struct scan_words *words, const struct scan_item *item)
{
    return words->any_type ||
           wants_type(words,
                      type_of_value(item->state, state_is_typed(item->state) ? scan_value(item).data : NULL));
}

bool key_scan_wants_name(const struct scan_words *words, struct slice name)
{
    return words->any_name || glob_matches(words->pattern, name);
}

bool key_scan_wants(const struct scan_words *words, const struct scan_item *item)
{
    return state_exists(item->state) && is_of_type(words, item) && key_scan_wants_name(words, item->key);
}

bool key_scan_wants_type(const struct scan_words *words, const char *type)
{
    return strcmp(type, "none") != 0 && wants_type(words, type);
}

static void put_key(struct key_listing *list, struct slice name)
{
    out_commit(&list->keys, resp_put_bulk(out_room(&list->keys, RESP_BULK_MAX(name.len)), name));
    list->listed++;
}

void key_scan_add(struct key_listing *list, struct slice name, const char *type)
{
    if (key_scan_wants_type(list->words, type))
        put_key(list, name);
}

const char *key_scan_type(struct exec *x, struct slice name)
{
    struct key key = store_key_in(x->store, x->db, name);
    const char *type = "none";
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (edit_exists(&edit))
        type = type_of_value(edit.state, state_is_typed(edit.state) ? store_edit_value(&edit).data : NULL);
    store_edit_end(&edit);
    return type;
}

struct visit {
    struct exec *x;
    struct key_listing *list;
};

static void list_scanned(void *arg, const struct scan_item *item)
{
    struct visit *v = arg;
    struct key_listing *list = v->list;

    if (key_scan_wants(list->words, item) && (list->leaves_out == NULL || !list->leaves_out(v->x, item->key)))
        put_key(list, item->key);
}

/* Visits the keys in small steps, so that no other client has to wait long for a shard's lock. */
uint64_t key_scan(struct exec *x, uint64_t cursor, struct key_listing *list)
{
    enum { AT_ONCE = 500 };
    uint64_t items = store_db_count(x->store, x->db).items;
    size_t count = list->words->count < KEY_SCAN_MAX ? list->words->count : KEY_SCAN_MAX;
    struct visit visit = {x, list};
    VISITS_ARE_FREE();

    if (items == 0)
        return 0;
    /* If these are all keys, go on to the end of the table, so that the client need not ask again. */
    count += items == count;
    for (size_t step; count > 0; count -= step) {
        step = count < AT_ONCE ? count : AT_ONCE;
        cursor = store_scan(x->store, x->db, cursor, step, x->now, list_scanned, &visit);
        journal_see_all(x);
        if (cursor == 0)
            break;
    }
    return cursor;
}

void key_scan_reply(struct exec *x, uint64_t cursor, struct key_listing *list)
{
    uint8_t text[20];

    reply_array(x, 2);
    reply_bulk(x, (struct slice){text, u64_to_text(text, cursor)});
    reply_array(x, list->listed);
    x->out->over |= list->keys.over;
    out_move(x->out, &list->keys);
    out_free(&list->keys);
}

uint32_t scan_flags(uint32_t flags, const struct request *rq)
{
    return rq->argc > 1 && slice_is(rq->argv[1], "part") ? flags | CMD_SKIP_MONITOR : flags;
}

void cmd_scan(struct exec *x, struct request *rq)
{
    struct scan_words words;
    struct key_listing list = {.words = &words, .keys.limit = x->out->limit};
    uint64_t cursor;

    if (hooks.reply_cluster_scan(x))
        return;
    if (x->asked != NULL && (x->asked->header.flags & PEER_LOCAL) && slice_is(rq->argv[1], "part")) {
        hooks.answer_cluster_scan(x, rq);
        return;
    }
    if (!read_cursor(rq->argv[1], &cursor)) {
        reply_error(x, "ERR invalid cursor");
        return;
    }
    if (!read_scan_words(x, rq, 2, true, NULL, &words))
        return;
    if (x->session->scan != NULL || (x->worker->routes.routes != NULL && exec_may_park(x)))
        hooks.scan_with_joint_keys(x, cursor, &words);
    else
        key_scan_reply(x, key_scan(x, cursor, &list), &list);
}
