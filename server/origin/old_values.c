#include "server/origin/old_values.h"

#include <string.h>

#include "protocol/memcache_meta.h"
#include "server/core/state.h"
#include "server/herd/lease.h"
#include "server/origin/findings.h"
#include "server/origin/origins_inside.h"

static const struct key_words no_words;

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(name, *names) != 0)
        names++;
    return *names != NULL;
}
#define IS_ONE_OF(name, ...) is_one_of(name, (const char *const[]){__VA_ARGS__, NULL})

static bool has_word(const struct request *rq, uint32_t from, const char *word)
{
    while (from < rq->argc && !slice_is(rq->argv[from], word))
        from++;
    return from < rq->argc;
}

/* ---- exceptions that the rows do not show ---- */

static bool copies_to_other_database(const struct exec *x, const struct command *c, const struct request *rq)
{
    uint32_t word = c->database_with(rq);
    int64_t db;

    return word != 0 && slice_to_i64(rq->argv[word], &db) &&
           (db < 0 || db >= x->options->databases || server_db(x->server, (int)db) != x->db);
}

/* Leaves out the keys that the command only overwrites, and those that are not strings. */
static struct key_words keys_read_by(const struct exec *x, const struct command *c, const struct request *rq)
{
    struct key_words keys = command_keys(c, rq);

    if (IS_ONE_OF(c->name, "mset", "object", "sort", "sort_ro"))
        return no_words;
    if (IS_ONE_OF(c->name, "msetex"))
        return has_word(rq, keys.last + 2, "nx") || has_word(rq, keys.last + 2, "xx") ? keys : no_words;
    if (IS_ONE_OF(c->name, "delex"))
        return rq->argc > 2 ? keys : no_words;
    if (IS_ONE_OF(c->name, "restore", "restore-asking"))
        return has_word(rq, 4, "replace") ? no_words : keys;
    if (IS_ONE_OF(c->name, "bitop"))
        keys.first++;
    if (IS_ONE_OF(c->name, "rename") ||
        (IS_ONE_OF(c->name, "copy") && (has_word(rq, 3, "replace") || copies_to_other_database(x, c, rq))))
        keys.last = keys.first;
    return keys;
}

/* Returns true if `ms` only names the mode that it would have anyway. */
static bool is_plain_meta_set(const struct request *rq)
{
    uint8_t room[META_KEY_ROOM];
    struct meta_request meta;

    return meta_decode(rq, META_SET, room, &meta) == NULL && !meta.has_cas &&
           (meta.mode == 'S' || meta.mode == 's');
}

/* These frequent commands have one key, and their handlers call old_value_is_gone(). */
static bool is_checked(const struct command *c)
{
    if (c->flags & CMD_MEMCACHED)
        return IS_ONE_OF(c->name, "incr", "cas", "add", "set", "ms", "ma", "decr", "replace", "append",
                         "prepend");
    return IS_ONE_OF(c->name, "incr", "incrby", "set", "setnx", "decr", "decrby", "incrbyfloat", "increx",
                     "append", "getset", "setrange", "setbit");
}

/* ---- all commands ---- */

static enum old_value_need need_of(const struct command *c, const struct request *rq)
{
    if (c->flags & CMD_SHOWS)
        return NEEDS_ANY_VALUE;
    if (c->writes == WRITES_TIME)
        return NEEDS_NO_VALUE;
    if (c->writes != WRITES_OTHER) /* a store or a delete, which can be repeated unless it has a condition */
        return (command_flags(c, rq) & CMD_REPEATS) || (IS_ONE_OF(c->name, "ms") && is_plain_meta_set(rq))
                   ? NEEDS_NO_VALUE
                   : NEEDS_STORED_VALUE;
    if (c->flags & CMD_MEMCACHED) /* its other reads, such as `me`, describe the cached item */
        return c->flags & CMD_WRITE ? NEEDS_STORED_VALUE : NEEDS_NO_VALUE;
    if (!IS_ONE_OF(c->group, "string", "generic", "bitmap", "hyperloglog"))
        return NEEDS_NO_VALUE;
    if ((c->flags & (CMD_READONLY | CMD_FAST)) != (CMD_READONLY | CMD_FAST))
        return NEEDS_STORED_VALUE;
    return IS_ONE_OF(c->name, "ttl", "pttl", "expiretime", "pexpiretime") ? NEEDS_EXPIRY : NEEDS_ANY_VALUE;
}

struct old_values old_values_of(const struct exec *x, const struct command *command, const struct request *rq)
{
    enum old_value_need need = need_of(command, rq);

    if (need == NEEDS_NO_VALUE)
        return (struct old_values){.need = need};
    if (need != NEEDS_STORED_VALUE)
        return (struct old_values){.need = need, .keys = command_keys(command, rq)};
    if (is_checked(command))
        return (struct old_values){.need = need, .keys = command_keys(command, rq), .is_checked = true};
    return (struct old_values){.need = need, .keys = keys_read_by(x, command, rq)};
}

bool old_values_key(const struct exec *x, const struct command *command, const struct request *rq,
                    uint32_t word, uint8_t room[COMMAND_KEY_ROOM], struct key *key)
{
    struct slice name = command_key(command, rq, word, room);

    if (name.data == NULL || name.len > STORE_KEY_MAX)
        return false;
    *key = name.data == room ? store_key_in(x->store, x->db, name) : exec_key(x, rq, word);
    return true;
}

/* ---- items ---- */

bool old_value_is_settled(const struct exec *x, enum old_value_need need, uint8_t state)
{
    bool is_memcached = x->session->dialect == DIALECT_MEMCACHE;

    if (state & ITEM_PENDING) /* the client that has created such an item may fill it with `cas` */
        return is_memcached && need == NEEDS_STORED_VALUE && lease_is_vivified(state);
    return is_memcached || (state & ITEM_STALE) == 0;
}

bool old_value_is_gone_slow(struct exec *x, struct store_edit *edit)
{
    if (x->alone || (edit->found && old_value_is_settled(x, NEEDS_STORED_VALUE, edit->state)) ||
        findings_get(x->origin_findings, &edit->key, NULL) == FINDING_ABSENT || !origins_ask(x, &edit->key))
        return false;
    origins_forget(x->server->origins, &edit->key);
    store_edit_end(edit);
    return true;
}
