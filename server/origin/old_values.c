#include "server/origin/old_values.h"

#include <string.h>

#include "protocol/memcache_meta.h"
#include "server/core/state.h"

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
        return (struct old_values){need, no_words};
    return (struct old_values){need, need == NEEDS_STORED_VALUE ? keys_read_by(x, command, rq)
                                                                : command_keys(command, rq)};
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
