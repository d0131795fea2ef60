#include "server/tool/import/copy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/tool/import/key_events.h"
#include "server/tool/import/masters.h"
#include "server/tool/import/mirror.h"

static bool is_stopped(const struct pair *pair)
{
    return *pair->stopped > pair->stops_seen;
}

/* ---- changes ---- */

static void drop_group(struct pair *pair, struct side *to, enum drop_kind kind, int db, struct slice name)
{
    const char *word = kind == DROP_TAG ? "tag" : "prefix", *why = NULL;
    redisReply *reply = NULL;

    /* Without the name, the import would take its own drop for that of a client. */
    if (to->is_corral && to->is_named) {
        side_select(to, db);
        side_send_key(to, "INVALIDATE", word, name);
        reply = side_receive(to);
        why = reply != NULL && reply->type == REDIS_REPLY_ERROR ? reply->str : NULL;
    } else {
        why = "the import cannot drop groups there. Delete these keys yourself";
    }
    if (why != NULL)
        pair_report(pair, "a client has dropped the %s %s of database %d, but %s still has its keys: %s",
                    word, LOG_TEXT(name), db, to->name, LOG_STRING(why));
    freeReplyObject(reply);
}

static void drop_groups(struct pair *pair, enum known_side from, enum drop_kind kind)
{
    struct side *to = from == KNOWN_SOURCE ? &pair->here : &pair->source;
    struct slice name;
    int db;

    while (!to->lost && key_set_oldest(pair->drops[from][kind], 1, &db, &name) == 1) {
        drop_group(pair, to, kind, db, name);
        key_set_drop(&pair->drops[from][kind], !to->lost);
    }
}

/* Looks at the oldest keys of a set, and removes them. They leave the set first, because mirror_keys() may
 * add them again. */
static bool mirror_oldest(struct pair *pair, struct key_set **set)
{
    struct slice keys[MIRROR_BATCH];
    struct key_set *taken = NULL;
    int db;
    size_t len = key_set_oldest(*set, MIRROR_BATCH, &db, keys);
    bool ok;

    for (size_t i = 0; i < len; i++)
        key_set_add(&taken, db, keys[i]);
    key_set_drop(set, len);
    len = key_set_oldest(taken, MIRROR_BATCH, &db, keys);
    if (!(ok = mirror_keys(pair, db, keys, len)))
        key_set_move(&taken, set);
    key_set_free(&taken);
    return ok;
}

bool pair_has_changes(const struct pair *pair)
{
    return pair->changed != NULL;
}

/* Groups come first, because clients store new values after a drop. */
static bool copy_changes(struct pair *pair)
{
    for (enum known_side from = 0; from < KNOWN_SIDES; from++)
        for (enum drop_kind kind = 0; kind < DROP_KINDS; kind++)
            drop_groups(pair, from, kind);
    return !pair_is_lost(pair) && mirror_oldest(pair, &pair->changed);
}

bool pair_follow(struct pair *pair)
{
    changes_read(pair, &pair->source);
    changes_read(pair, &pair->here);
    return !pair_is_lost(pair) && copy_changes(pair);
}

/* Looks at all keys of a set. Each stream that still has groups adds itself again. */
static bool mirror_set(struct pair *pair, struct key_set **set)
{
    struct key_set *left = *set;

    *set = NULL;
    while (left != NULL && !is_stopped(pair) && mirror_oldest(pair, &left))
        continue;
    key_set_move(&left, set);
    return !pair_is_lost(pair);
}

bool pair_poll_streams(struct pair *pair)
{
    return mirror_set(pair, &pair->streams);
}

/* ---- all keys of a server ---- */

static bool walk_page(struct pair *pair, int db, const redisReply *names, mirror_fn *each)
{
    struct slice keys[MIRROR_BATCH];

    for (size_t i = 0; i < names->elements;) {
        size_t len = 0;

        for (; len < MIRROR_BATCH && i < names->elements; i++)
            keys[len++] = (struct slice){(const uint8_t *)names->element[i]->str, names->element[i]->len};
        if (!each(pair, db, keys, len))
            return false;
    }
    if (each != mirror_remember)
        return pair->known == NULL || pair_follow(pair);
    changes_read(pair, &pair->source); /* they wait until the node's own keys are known */
    changes_read(pair, &pair->here);
    return !pair_is_lost(pair);
}

static bool walk_database(struct pair *pair, struct side *of, struct side_link *link, int db, mirror_fn *each)
{
    char cursor[64] = "0";
    bool ok = true;

    do {
        redisReply *page;

        side_select(of, db); /* each() may have selected another database and connection */
        of->link = link;
        page = side_ask(of, 4, (const char *[]){"SCAN", cursor, "COUNT", "200"});
        if (page != NULL && (page->type != REDIS_REPLY_ARRAY || page->elements != 2))
            side_end(of, "SCAN", page->type == REDIS_REPLY_ERROR ? page->str : "unexpected answer");
        if (page != NULL)
            snprintf(cursor, sizeof cursor, "%s", page->element[0]->str);
        ok = page != NULL && walk_page(pair, db, page->element[1], each);
        freeReplyObject(page);
    } while (ok && strcmp(cursor, "0") != 0 && !is_stopped(pair));
    return ok;
}

/* INFO has lines like "db0:keys=...", but redis 8 also has "db0_distrib_...". */
static bool is_database(const char *behind_db)
{
    size_t digits = strspn(behind_db, "0123456789");

    return digits > 0 && behind_db[digits] == ':';
}

static bool walk_link(struct pair *pair, struct side *of, struct side_link *link, mirror_fn *each)
{
    redisReply *info;
    bool ok = true;

    if (of->only_db >= 0)
        return walk_database(pair, of, link, of->only_db, each);
    of->link = link;
    if ((info = side_ask(of, 1, (const char *[]){"INFO"})) == NULL)
        return false;
    if (info->type == REDIS_REPLY_ERROR)
        side_end(of, "INFO", info->str);
    if (figure(info, "cluster_members_alive") > 1) { /* INFO only lists the databases of one node */
        for (int db = 0; ok && !is_stopped(pair) && side_try_select(of, db); db++)
            ok = walk_database(pair, of, link, db, each);
    } else {
        for (const char *at = info->str; ok && !is_stopped(pair) && (at = strstr(at, "\ndb")) != NULL; at++)
            ok = !is_database(at + 3) || walk_database(pair, of, link, atoi(at + 3), each);
    }
    freeReplyObject(info);
    return ok;
}

static bool walk(struct pair *pair, struct side *of, mirror_fn *each)
{
    for (size_t i = 0; i < of->links_len && !is_stopped(pair); i++)
        if (!walk_link(pair, of, &of->links[i], each))
            return false;
    masters_check(of);
    side_check_slots(of, pair->known != NULL);
    return !of->lost;
}

bool pair_copy(struct pair *pair)
{
    if (pair->known == NULL)
        return walk(pair, &pair->source, mirror_once);
    return walk(pair, &pair->here, mirror_remember) && walk(pair, &pair->source, mirror_keys);
}

/* ---- comparing all keys ---- */

/* Like mirror_keys(), but only for the keys that the source does not have. */
static bool mirror_missing(struct pair *pair, int db, const struct slice *keys, size_t len)
{
    struct slice missing[MIRROR_BATCH];
    size_t missing_len = 0;

    side_select(&pair->source, db);
    for (size_t i = 0; i < len; i++)
        side_send_key(&pair->source, "EXISTS", NULL, keys[i]);
    for (size_t i = 0; i < len; i++) {
        redisReply *reply;

        side_aim(&pair->source, keys[i]);
        if ((reply = side_receive(&pair->source)) == NULL)
            return false;
        if (reply->type == REDIS_REPLY_INTEGER && reply->integer == 0)
            missing[missing_len++] = keys[i];
        freeReplyObject(reply);
    }
    return mirror_keys(pair, db, missing, missing_len);
}

bool pair_compare(struct pair *pair)
{
    return walk(pair, &pair->source, mirror_keys) && walk(pair, &pair->here, mirror_missing);
}

/* Copies all changes that clients have made until now. */
static bool catch_up(struct pair *pair)
{
    changes_await(pair, &pair->source);
    changes_await(pair, &pair->here);
    while (!pair_is_lost(pair) && copy_changes(pair) && pair_has_changes(pair) && !is_stopped(pair))
        continue;
    return !pair_is_lost(pair) && !is_stopped(pair);
}

bool pair_finish(struct pair *pair)
{
    pair->stops_seen = 1;
    if (!catch_up(pair) || !pair_compare(pair) || !catch_up(pair))
        return false;
    pair->is_last_look = true;
    return mirror_set(pair, &pair->unexplained) && !is_stopped(pair) && !pair_has_changes(pair);
}
