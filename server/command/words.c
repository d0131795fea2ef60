#include "server/command/words.h"

static bool has_word(const struct request *rq, uint32_t from, const char *const *words, size_t n)
{
    for (uint32_t i = from; i < rq->argc; i++) {
        for (size_t j = 0; j < n; j++) {
            if (slice_is(rq->argv[i], words[j]))
                return true;
        }
    }
    return false;
}

uint32_t set_flags(uint32_t flags, const struct request *rq)
{
    static const char *const looks[] = {"nx", "xx", "get", "ifeq", "ifne", "ifdeq", "ifdne"};

    return has_word(rq, 3, looks, sizeof looks / sizeof *looks) ? flags & ~(uint32_t)CMD_REPEATS : flags;
}

uint32_t zadd_flags(uint32_t flags, const struct request *rq)
{
    static const char *const adds[] = {"incr"};

    return has_word(rq, 2, adds, 1) ? flags & ~(uint32_t)CMD_REPEATS : flags;
}

uint32_t corral_flags(uint32_t flags, const struct request *rq)
{
    if (rq->argc == 4 && slice_is(rq->argv[1], "followed") && slice_is(rq->argv[3], "others"))
        return flags | CMD_PASSABLE;
    return rq->argc > 1 && slice_is(rq->argv[1], "trace") ? flags | CMD_SKIP_MONITOR : flags;
}

uint32_t client_flags(uint32_t flags, const struct request *rq)
{
    static const char *const administration[] = {"kill", "list", "no-evict", "pause", "unblock", "unpause"};

    for (size_t i = 0; i < sizeof administration / sizeof *administration; i++) {
        if (rq->argc > 1 && slice_is(rq->argv[1], administration[i]))
            return flags | CMD_ADMIN;
    }
    return flags;
}

uint32_t script_flags(uint32_t flags, const struct request *rq)
{
    bool is_about_running = rq->argc > 1 && (slice_is(rq->argv[1], "kill") || slice_is(rq->argv[1], "stats"));

    return is_about_running ? flags | CMD_WHEN_BUSY : flags;
}

/* ---- keys ---- */

/* Returns the keys after argument `number`, which contains the number of keys. */
static struct key_words keys_behind(const struct request *rq, uint32_t number)
{
    int64_t n;

    if (rq->argc < number + 2 || !slice_to_i64(rq->argv[number], &n) || n <= 0 ||
        n > (int64_t)rq->argc - number - 1)
        return (struct key_words){0};
    return (struct key_words){number + 1, (uint32_t)n + number, 1, 0};
}

struct key_words script_keys(const struct request *rq)
{
    return keys_behind(rq, 2);
}

struct key_words counted_keys(const struct request *rq)
{
    return keys_behind(rq, 1);
}

struct key_words stored_keys(const struct request *rq)
{
    struct key_words keys = keys_behind(rq, 2);

    keys.apart = 1;
    return keys;
}

struct key_words sort_keys(const struct request *rq)
{
    struct key_words keys = {1, 1, 1, 0};

    for (uint32_t i = 2; i + 1 < rq->argc; i++) {
        if (slice_is(rq->argv[i], "limit"))
            i += 2;
        else if (slice_is(rq->argv[i], "by") || slice_is(rq->argv[i], "get"))
            i++;
        else if (slice_is(rq->argv[i], "store"))
            keys.apart = ++i;
    }
    return keys;
}

struct key_words counted_pairs(const struct request *rq)
{
    int64_t n;

    if (rq->argc < 4 || !slice_to_i64(rq->argv[1], &n) || n <= 0 || n > ((int64_t)rq->argc - 2) / 2)
        return (struct key_words){0};
    return (struct key_words){2, (uint32_t)n * 2, 2, 0};
}

struct key_words georadius_keys(const struct request *rq)
{
    struct key_words keys = {1, 1, 1, 0};
    /* a member is one argument, and a place is two */
    uint32_t unit = slice_is(rq->argv[0], "georadius") ? 5 : 4;

    for (uint32_t i = unit + 1; i + 1 < rq->argc; i++) {
        if (slice_is(rq->argv[i], "store") || slice_is(rq->argv[i], "storedist")) {
            keys.last = ++i;
            keys.step = i - 1;
        }
    }
    return keys;
}

struct key_words object_keys(const struct request *rq)
{
    bool has_key = rq->argc == 3 && !slice_is(rq->argv[1], "help");

    return has_key ? (struct key_words){2, 2, 1, 0} : (struct key_words){0};
}

struct key_words corral_keys(const struct request *rq)
{
    bool has_key = rq->argc == 3 && (slice_is(rq->argv[1], "why") || slice_is(rq->argv[1], "dump"));

    return has_key ? (struct key_words){2, 2, 1, 0} : (struct key_words){0};
}

struct key_words stream_key(const struct request *rq)
{
    return rq->argc >= 3 ? (struct key_words){2, 2, 1, 0} : (struct key_words){0};
}

/* The first half of the arguments after STREAMS are keys, and the others are IDs. */
struct key_words stream_keys(const struct request *rq)
{
    for (uint32_t i = 1; i + 2 < rq->argc; i++) {
        if (slice_is(rq->argv[i], "streams"))
            return (rq->argc - i) % 2 != 0 ? (struct key_words){i + 1, i + (rq->argc - i) / 2, 1, 0}
                                           : (struct key_words){0};
        if (slice_is(rq->argv[i], "group"))
            i += 2;
        else if (!slice_is(rq->argv[i], "noack"))
            i++;
    }
    return (struct key_words){0};
}

uint32_t stream_flags(uint32_t flags, const struct request *rq)
{
    uint32_t i = 1;

    while (i < rq->argc && !slice_is(rq->argv[i], "block")) /* a key with this name does no harm */
        i++;
    return i < rq->argc ? flags : flags & ~(uint32_t)CMD_BLOCKING;
}

uint32_t stream_timeout(const struct request *rq)
{
    uint32_t word = 0;

    for (uint32_t i = 1; i + 1 < rq->argc && !slice_is(rq->argv[i], "streams"); i++) {
        if (slice_is(rq->argv[i], "block"))
            word = ++i;
        else if (slice_is(rq->argv[i], "group"))
            i += 2;
    }
    return word;
}

/* Returns the index of the word behind the last option with this name, or 0. */
static uint32_t word_behind(const struct request *rq, uint32_t from, const char *option)
{
    uint32_t word = 0;

    for (uint32_t i = from; i + 1 < rq->argc; i++) {
        if (slice_is(rq->argv[i], option))
            word = ++i;
    }
    return word;
}

uint32_t getlease_timeout(const struct request *rq)
{
    return word_behind(rq, 2, "wait");
}

uint32_t xgroup_flags(uint32_t flags, const struct request *rq)
{
    bool creates =
        rq->argc > 1 && (slice_is(rq->argv[1], "create") || slice_is(rq->argv[1], "createconsumer"));

    return creates ? flags | CMD_DENYOOM : flags;
}

struct key_words memory_keys(const struct request *rq)
{
    bool has_key = rq->argc >= 3 && slice_is(rq->argv[1], "usage");

    return has_key ? (struct key_words){2, 2, 1, 0} : (struct key_words){0};
}

struct key_words no_keys(const struct request *rq)
{
    (void)rq;
    return (struct key_words){0};
}

/* ---- clusters ---- */

static bool is_other_database(struct slice word)
{
    int64_t db;

    return slice_to_i64(word, &db) && db != 0;
}

const char *select_refused(const struct request *rq, enum command_port port)
{
    return port == PORT_CLUSTER_CLIENT && is_other_database(rq->argv[1])
               ? "ERR SELECT is not allowed in cluster mode"
               : NULL;
}

uint32_t copy_database(const struct request *rq)
{
    return word_behind(rq, 3, "db");
}

uint32_t move_database(const struct request *rq)
{
    (void)rq;
    return 2;
}

const char *copy_refused(const struct request *rq, enum command_port port)
{
    uint32_t word = copy_database(rq);

    return port != PORT_ANY_CLIENT && word != 0 && is_other_database(rq->argv[word])
               ? "ERR Copying to another database is not allowed in cluster mode"
               : NULL;
}

const char *move_refused(const struct request *rq, enum command_port port)
{
    (void)rq;
    return port != PORT_ANY_CLIENT ? "ERR MOVE is not allowed in cluster mode" : NULL;
}

const char *swapdb_refused(const struct request *rq, enum command_port port)
{
    (void)rq;
    return port != PORT_ANY_CLIENT
               ? "ERR SWAPDB is not allowed in cluster mode"
               : "ERR SWAPDB cannot exchange databases on all nodes at once; it is for a node that is alone";
}
