/* key_commands.c - DEL, EXPIRE, TTL, KEYS and other commands that work with keys of any type. */
#include "protocol/resp.h"
#include "server/base/glob.h"
#include "server/core/hooks.h"
#include "server/command/arguments.h"
#include "server/command/atomic/one_moment.h"
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/run.h"
#include "server/command/scan/scan_words.h"
#include "server/command/type.h"
#include "server/command/walk.h"
#include "server/herd/refresh.h"

/* ---- existence ---- */

static inline bool delete_one(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool existed;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    existed = edit_exists(&edit);
    existed &= delete_key(x, &edit, DELETE_BY_RULE);
    store_edit_end(&edit);
    return existed;
}

/* DEL and UNLINK do the same, because there is no work to postpone: the last user of a large value frees it,
 * and small values are never freed one by one. */
void cmd_del(struct exec *x, struct request *rq)
{
    struct key keys[KEYS_AT_ONCE];
    int64_t dropped = 0;
    bool began;

    if (rq->argc == 2) { /* its batch has prefetched the key */
        keys[0] = exec_key(x, rq, 1);
        reply_integer(x, delete_one(x, &keys[0]));
        return;
    }
    if (!command_begin_group(x, rq, 1, &began))
        return;
    for (uint32_t i = 1; i < rq->argc;) {
        uint32_t n = fetch_keys(x, rq, i, 1, keys);

        for (uint32_t k = 0; k < n; k++)
            dropped += delete_one(x, &keys[k]);
        i += n;
    }
    if (began)
        command_end_alone(x);
    reply_integer(x, dropped);
}

static bool count_present(struct exec *x, const struct request *rq, struct read_set *set, bool used)
{
    struct key keys[KEYS_AT_ONCE];
    struct store_peek found;
    int64_t present = 0;

    for (uint32_t i = 1; i < rq->argc;) {
        uint32_t n = moment_fetch(x, rq, i, set, keys);

        for (uint32_t k = 0; k < n; k++)
            present += look_at_key(x, &keys[k], used, &found);
        i += n;
    }
    if (!moment_holds(x, rq, set))
        return false;
    reply_integer(x, present);
    return true;
}

static bool count_existing(struct exec *x, const struct request *rq, struct read_set *set)
{
    return count_present(x, rq, set, false);
}

static bool count_touched(struct exec *x, const struct request *rq, struct read_set *set)
{
    return count_present(x, rq, set, true);
}

void cmd_exists(struct exec *x, struct request *rq)
{
    struct store_peek found;
    struct key key;

    if (rq->argc > 2 || x->gathered != NULL) {
        read_at_one_moment(x, rq, count_existing);
        return;
    }
    key = exec_key(x, rq, 1);
    reply_integer(x, look_at_key(x, &key, false, &found));
}

void cmd_touch(struct exec *x, struct request *rq)
{
    read_at_one_moment(x, rq, count_touched);
}

void cmd_type(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct store_peek found;

    if (!look_at_key(x, &key, false, &found))
        reply_simple(x, "none");
    else
        reply_simple(x, state_is_typed(found.state) ? type_of_key(x, &key) : "string");
}

/* ---- setting the expiry time ---- */

/* the options NX, XX, GT and LT */
enum expire_condition { IF_NONE = 1, IF_ANY = 2, IF_LATER = 4, IF_SOONER = 8 };

/* Returns false, and replies with an error, if an option is wrong. */
static bool read_conditions(struct exec *x, const struct request *rq, unsigned *conditions)
{
    *conditions = 0;
    for (uint32_t i = 3; i < rq->argc; i++) {
        struct slice word = rq->argv[i];

        if (slice_is(word, "nx")) {
            *conditions |= IF_NONE;
        } else if (slice_is(word, "xx")) {
            *conditions |= IF_ANY;
        } else if (slice_is(word, "gt")) {
            *conditions |= IF_LATER;
        } else if (slice_is(word, "lt")) {
            *conditions |= IF_SOONER;
        } else {
            return reply_error(x, "ERR Unsupported option %.*s", (int)(word.len < 1024 ? word.len : 1024),
                               (const char *)word.data);
        }
    }
    if ((*conditions & IF_NONE) && (*conditions & ~(unsigned)IF_NONE))
        return reply_error(x, "ERR NX and XX, GT or LT options at the same time are not compatible");
    if ((*conditions & IF_LATER) && (*conditions & IF_SOONER))
        return reply_error(x, "ERR GT and LT options at the same time are not compatible");
    return true;
}

/* `has` is the present expiry time. If its ms is 0, the key never expires, which counts as later than any
 * time. */
static bool conditions_hold(unsigned conditions, instant has, instant wanted)
{
    bool expires = has.ms != 0;

    if ((conditions & IF_NONE) && expires)
        return false;
    if ((conditions & IF_ANY) && !expires)
        return false;
    if ((conditions & IF_LATER) && (!expires || !is_before(has, wanted)))
        return false;
    if ((conditions & IF_SOONER) && expires && !is_before(wanted, has))
        return false;
    return true;
}

static void expire_key(struct exec *x, struct request *rq, const char *command, struct moment_form form)
{
    struct key key = exec_key(x, rq, 1);
    enum store_status status = STORE_OK;
    struct store_edit edit;
    unsigned conditions;
    instant expires;
    bool holds;

    if (!read_conditions(x, rq, &conditions) || !read_any_moment(x, command, rq->argv[2], form, &expires))
        return;
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    holds = edit_exists(&edit) && conditions_hold(conditions, edit.expires, expires);
    if (holds && is_before(x->now, expires)) {
        status = refresh_expire(x, &edit, expires);
        store_edit_renew_cas(&edit);
    }
    /* The time is in the past, so the key expires now. The store must not get a time of 0 or less. */
    else if (holds || (!edit_exists(&edit) && !is_before(x->now, expires)))
        (void)delete_key(x, &edit, DELETE_HARD);
    store_edit_end(&edit);
    reply_stored_count(x, status, holds);
}

void cmd_expire(struct exec *x, struct request *rq)
{
    expire_key(x, rq, "expire", (struct moment_form){.in_seconds = true, .absolute = false});
}

void cmd_pexpire(struct exec *x, struct request *rq)
{
    expire_key(x, rq, "pexpire", (struct moment_form){.in_seconds = false, .absolute = false});
}

void cmd_expireat(struct exec *x, struct request *rq)
{
    expire_key(x, rq, "expireat", (struct moment_form){.in_seconds = true, .absolute = true});
}

void cmd_pexpireat(struct exec *x, struct request *rq)
{
    expire_key(x, rq, "pexpireat", (struct moment_form){.in_seconds = false, .absolute = true});
}

void cmd_persist(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    struct store_edit edit;
    bool expires;

    exec_edit(x, rq, 1, &edit);
    expires = edit_exists(&edit) && edit.expires.ms != 0;
    if (expires) {
        status = store_edit_expire(&edit, (instant){0});
        store_edit_renew_cas(&edit);
    }
    store_edit_end(&edit);
    reply_stored_count(x, status, expires);
}

/* ---- reading the expiry time ---- */

static void reply_moment(struct exec *x, struct request *rq, struct moment_form form)
{
    enum { NO_KEY = -2, NO_EXPIRY = -1 };
    struct key key = exec_key(x, rq, 1);
    struct store_peek found;
    int64_t ms;

    if (!look_at_key(x, &key, false, &found)) {
        reply_integer(x, NO_KEY);
        return;
    }
    if (found.expires.ms == 0) {
        reply_integer(x, NO_EXPIRY);
        return;
    }
    ms = form.absolute ? clock_to_unix(found.expires).ms : since(found.expires, x->now).ms;
    if (ms < 0)
        ms = 0;
    /* Round to the nearest second. Do not calculate ms + 500, because this overflows for the largest
     * times. */
    reply_integer(x, form.in_seconds ? ms / 1000 + (ms % 1000 >= 500) : ms);
}

void cmd_ttl(struct exec *x, struct request *rq)
{
    reply_moment(x, rq, (struct moment_form){.in_seconds = true, .absolute = false});
}

void cmd_pttl(struct exec *x, struct request *rq)
{
    reply_moment(x, rq, (struct moment_form){.in_seconds = false, .absolute = false});
}

void cmd_expiretime(struct exec *x, struct request *rq)
{
    reply_moment(x, rq, (struct moment_form){.in_seconds = true, .absolute = true});
}

void cmd_pexpiretime(struct exec *x, struct request *rq)
{
    reply_moment(x, rq, (struct moment_form){.in_seconds = false, .absolute = true});
}

/* ---- KEYS ---- */

struct key_walk {
    struct walk walk;
    bool any_name;
    size_t pattern_len;
    uint8_t pattern[];
};

static void list_key(struct walk *walk, const struct scan_item *item)
{
    struct key_walk *keys = (struct key_walk *)walk;

    if (keys->any_name || glob_matches((struct slice){keys->pattern, keys->pattern_len}, item->key))
        walk_list(walk, item->key);
}

static void answer_keys(struct exec *x, struct walk *walk)
{
    reply_array(x, (size_t)walk->count + hooks.keys_elsewhere(x));
    walk_reply_listed(x, walk);
    hooks.put_keys_elsewhere(x);
}

/* If the table grows during the command, a key may be listed twice. Preventing this would make other clients
 * wait. */
void cmd_keys(struct exec *x, struct request *rq)
{
    static const struct walk_kind kind = {.visit = list_key, .answer = answer_keys};
    struct slice pattern = rq->argv[1];
    struct key_walk *keys;

    if (hooks.reply_cluster_scan(x))
        return;
    if (store_db_count(x->store, x->db).items == 0) {
        reply_array(x, hooks.keys_elsewhere(x));
        hooks.put_keys_elsewhere(x);
        return;
    }
    if ((keys = walk_new(x, sizeof *keys + pattern.len, &kind)) == NULL)
        return;
    keys->any_name = matches_everything(pattern);
    keys->pattern_len = pattern.len;
    if (pattern.len > 0)
        memcpy(keys->pattern, pattern.data, pattern.len);
    walk_run(x, &keys->walk);
}

/* ---- RANDOMKEY ---- */

struct draw {
    struct walk walk; /* its list contains the key that was picked last */
    uint64_t rng;
    uint64_t seen;
};

/* Replaces the picked key by the n-th one with a probability of 1/n. So all keys have the same chance. */
static void draw_key(struct walk *walk, const struct scan_item *item)
{
    struct draw *draw = (struct draw *)walk;

    draw->rng = draw->rng * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    if ((draw->rng >> 33) % ++draw->seen != 0)
        return;
    walk_forget(walk);
    walk_list(walk, item->key);
}

static bool has_drawn(const struct walk *walk)
{
    return walk->count > 0;
}

static void answer_draw(struct exec *x, struct walk *walk)
{
    if (walk->count > 0)
        walk_reply_listed(x, walk);
    else
        reply_null(x);
}

/* Begins at a random position, and stops at the first bucket that has a key of this database. If nearly all
 * keys belong to other databases, this may take as long as KEYS. */
void cmd_randomkey(struct exec *x, struct request *rq)
{
    static const struct walk_kind kind = {.visit = draw_key, .has_enough = has_drawn, .answer = answer_draw};
    struct draw *draw;

    (void)rq;
    if (hooks.reply_cluster_scan(x))
        return;
    if (store_db_count(x->store, x->db).items == 0) {
        reply_null(x);
        return;
    }
    if ((draw = walk_new(x, sizeof *draw, &kind)) == NULL)
        return;
    draw->rng = (uint64_t)clock_ticks_ns() * UINT64_C(6364136223846793005) ^ (uintptr_t)x;
    draw->rng ^= draw->rng >> 29;
    draw->walk.cursor = store_scan_anywhere(x->store, draw->rng * UINT64_C(0x9e3779b97f4a7c15));
    draw->walk.again = 1;
    draw->walk.step = 1;
    draw->walk.grows = true;
    walk_run(x, &draw->walk);
}
