/* binary_opcodes.c - the table of memcached's binary opcodes, and how a packet is executed.
 *
 * The handlers are in the files binary_*.c. They use the same functions as the text commands. */
#include "server/core/login/memcache_auth.h"
#include "server/command/memcache/binary_verbs.h"
#include "server/command/memcache/memcache.h"
#include "server/store/history/removal_log.h"

enum {
    STORE_EXTRAS = 8, /* flags and expiry */
    SUM_EXTRAS = 20,  /* delta, initial value and expiry */
    TIME_EXTRAS = 4,
};

/* ---- the table ---- */

/* A request with a cas number must not be repeated, because the number changes after the first success. */
static uint32_t cas_flags(uint32_t flags, const struct request *rq)
{
    return binary_header_decode(rq->argv[0].data).cas != 0 ? flags & ~(uint32_t)CMD_REPEATS : flags;
}

/* These rows are like those of memcache.def for the text protocol. */
#define ROW(verb, does, ...)                                                                                 \
    {                                                                                                        \
        .name = verb, .arity = -1, .flags = CMD_MEMCACHED | (does), __VA_ARGS__                              \
    }
#define ONE_KEY                 .first_key = 1, .last_key = 1, .key_step = 1
#define NAMED(verb)             ROW(verb, 0)
#define PASSES(verb)            ROW(verb, CMD_PASSABLE)
#define READS(verb)             ROW(verb, CMD_READONLY | CMD_BRIEF | CMD_LASTS | CMD_SHOWS | CMD_ASKS_LATE, ONE_KEY)
#define TOUCHES(verb)           ROW(verb, CMD_WRITE | CMD_REPEATS, ONE_KEY, .writes = WRITES_TIME)
#define TOUCHES_AND_SHOWS(verb) ROW(verb, CMD_WRITE | CMD_REPEATS | CMD_SHOWS, ONE_KEY, .writes = WRITES_TIME)
#define STORES(verb)                                                                                         \
    ROW(verb, CMD_WRITE | CMD_REPEATS, ONE_KEY, .writes = WRITES_VALUE, .flags_with = cas_flags)
#define DELETES(verb)                                                                                        \
    ROW(verb, CMD_WRITE | CMD_REPEATS, ONE_KEY, .writes = WRITES_DELETE, .flags_with = cas_flags)
#define CHANGES(verb, called) ROW(verb, CMD_WRITE, ONE_KEY, .event = called)
#define FLUSHES(verb)         ROW(verb, CMD_WRITE, .asks = ASK_ALL_OK)

enum { KEY = KEY_NEEDED, STORE_MARKS = KEY_NEEDED | VALUE_TAKEN };

static const struct verb verbs[BINARY_OPCODES] = {
    [BINARY_GET] = {READS("get"), bin_get, KEY, 0, 0},
    [BINARY_GETQ] = {READS("get"), bin_get, KEY | QUIET, 0, 0},
    [BINARY_GETK] = {READS("get"), bin_get, KEY | WITH_KEY, 0, 0},
    [BINARY_GETKQ] = {READS("get"), bin_get, KEY | WITH_KEY | QUIET, 0, 0},
    [BINARY_GAT] = {TOUCHES_AND_SHOWS("gat"), bin_get, KEY | WITH_TIME, TIME_EXTRAS, TIME_EXTRAS},
    [BINARY_GATQ] = {TOUCHES_AND_SHOWS("gat"), bin_get, KEY | WITH_TIME | QUIET, TIME_EXTRAS, TIME_EXTRAS},
    [BINARY_GATK] = {TOUCHES_AND_SHOWS("gat"), bin_get, KEY | WITH_TIME | WITH_KEY, TIME_EXTRAS, TIME_EXTRAS},
    [BINARY_GATKQ] = {TOUCHES_AND_SHOWS("gat"), bin_get, KEY | WITH_TIME | WITH_KEY | QUIET, TIME_EXTRAS,
                      TIME_EXTRAS},
    [BINARY_TOUCH] = {TOUCHES("touch"), bin_touch, KEY, TIME_EXTRAS, TIME_EXTRAS},
    [BINARY_SET] = {STORES("set"), bin_store, STORE_MARKS, STORE_EXTRAS, STORE_EXTRAS},
    [BINARY_SETQ] = {STORES("set"), bin_store, STORE_MARKS | QUIET, STORE_EXTRAS, STORE_EXTRAS},
    [BINARY_ADD] = {CHANGES("add", "set"), bin_store, STORE_MARKS, STORE_EXTRAS, STORE_EXTRAS},
    [BINARY_ADDQ] = {CHANGES("add", "set"), bin_store, STORE_MARKS | QUIET, STORE_EXTRAS, STORE_EXTRAS},
    [BINARY_REPLACE] = {CHANGES("replace", "set"), bin_store, STORE_MARKS, STORE_EXTRAS, STORE_EXTRAS},
    [BINARY_REPLACEQ] = {CHANGES("replace", "set"), bin_store, STORE_MARKS | QUIET, STORE_EXTRAS,
                         STORE_EXTRAS},
    [BINARY_APPEND] = {CHANGES("append", "append"), bin_append, STORE_MARKS, 0, 0},
    [BINARY_APPENDQ] = {CHANGES("append", "append"), bin_append, STORE_MARKS | QUIET, 0, 0},
    [BINARY_PREPEND] = {CHANGES("prepend", "prepend"), bin_prepend, STORE_MARKS, 0, 0},
    [BINARY_PREPENDQ] = {CHANGES("prepend", "prepend"), bin_prepend, STORE_MARKS | QUIET, 0, 0},
    [BINARY_DELETE] = {DELETES("delete"), bin_delete, KEY, 0, 0},
    [BINARY_DELETEQ] = {DELETES("delete"), bin_delete, KEY | QUIET, 0, 0},
    [BINARY_INCREMENT] = {CHANGES("incr", "incrby"), bin_sum, KEY, SUM_EXTRAS, SUM_EXTRAS},
    [BINARY_INCREMENTQ] = {CHANGES("incr", "incrby"), bin_sum, KEY | QUIET, SUM_EXTRAS, SUM_EXTRAS},
    [BINARY_DECREMENT] = {CHANGES("decr", "incrby"), bin_sum, KEY, SUM_EXTRAS, SUM_EXTRAS},
    [BINARY_DECREMENTQ] = {CHANGES("decr", "incrby"), bin_sum, KEY | QUIET, SUM_EXTRAS, SUM_EXTRAS},
    [BINARY_QUIT] = {NAMED("quit"), bin_quit, 0, 0, 0},
    [BINARY_QUITQ] = {NAMED("quit"), bin_quit, QUIET, 0, 0},
    [BINARY_FLUSH] = {FLUSHES("flush_all"), bin_flush, 0, 0, TIME_EXTRAS},
    [BINARY_FLUSHQ] = {FLUSHES("flush_all"), bin_flush, QUIET, 0, TIME_EXTRAS},
    [BINARY_NOOP] = {PASSES("mn"), bin_noop, 0, 0, 0},
    [BINARY_VERSION] = {NAMED("version"), bin_version, FOR_ALL, 0, 0},
    [BINARY_CONFIG_GET] = {NAMED("config"), bin_config, KEY, 0, 0},
    [BINARY_STAT] = {NAMED("stats"), bin_stat, KEY_ALLOWED, 0, 0},
    [BINARY_SASL_LIST] = {NAMED("verbosity"), bin_sasl_list, FOR_ALL, 0, 0},
    [BINARY_SASL_AUTH] = {NAMED("verbosity"), bin_sasl_auth, STORE_MARKS | FOR_ALL, 0, 0},
    [BINARY_SASL_STEP] = {NAMED("verbosity"), bin_sasl_auth, STORE_MARKS | FOR_ALL, 0, 0},
};

/* Returns NULL for an unknown opcode. */
static const struct verb *verb_of(uint8_t opcode)
{
    return opcode < BINARY_OPCODES && verbs[opcode].handler != NULL ? &verbs[opcode] : NULL;
}

/* ---- executing packets ---- */

static void refuse_and_close(struct exec *x, const struct binary_header *h, enum binary_status status)
{
    counter_add(x->counters, protocol_errors, 1);
    binary_reply_error(x, h, status);
    x->session->close_after_reply = true;
}

static bool parts_suit(const struct verb *verb, const struct binary_header *h)
{
    bool has_value = h->body_len > (uint32_t)h->extras_len + h->key_len;

    return (h->extras_len == verb->extras || h->extras_len == verb->extras_or) &&
           (h->key_len > 0 ? (verb->marks & (KEY_NEEDED | KEY_ALLOWED)) != 0
                           : (verb->marks & KEY_NEEDED) == 0) &&
           (!has_value || verb->marks & VALUE_TAKEN);
}

/* Checks the password and the parts of a packet. Returns false if it has replied with an error. */
static bool may_go_on(struct exec *x, const struct binary_header *h, const struct verb *verb)
{
    bool for_all = verb != NULL && verb->marks & FOR_ALL;

    if (!x->session->authenticated && !for_all && memcache_lacks_login(x->server, x->session)) {
        memcache_note_no_login(x);
        refuse_and_close(x, h, BINARY_AUTH_FAILURE);
    } else if (h->key_len > BINARY_KEY_MAX || (verb != NULL && !parts_suit(verb, h))) {
        refuse_and_close(x, h, BINARY_INVALID);
    } else if (verb == NULL) {
        counter_add(x->counters, protocol_errors, 1);
        binary_reply_error(x, h, BINARY_UNKNOWN);
    } else {
        return true;
    }
    return false;
}

const struct command *binary_command(const struct request *rq)
{
    const struct verb *verb = verb_of(binary_header_decode(rq->argv[0].data).opcode);

    return verb != NULL ? &verb->command : NULL;
}

bool binary_is_well_formed(const struct request *rq)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);
    const struct verb *verb = verb_of(h.opcode);

    return verb != NULL && h.key_len <= BINARY_KEY_MAX && parts_suit(verb, &h);
}

bool binary_is_quiet(const struct request *rq)
{
    const struct verb *verb = verb_of(binary_header_decode(rq->argv[0].data).opcode);

    return verb != NULL && verb->marks & QUIET;
}

bool binary_needs_no_login(const struct request *rq)
{
    const struct verb *verb = verb_of(binary_header_decode(rq->argv[0].data).opcode);

    return verb != NULL && verb->marks & FOR_ALL;
}

void binary_execute(struct exec *x, struct request *rq)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);
    const struct verb *verb = verb_of(h.opcode);

    if (may_go_on(x, &h, verb))
        verb->handler(x, rq, &h, verb);
}

/* A new value could not be stored. Removes the old one, so that no client takes it for the new one. */
static void drop_outdated(struct exec *x, struct slice name)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    store_edit_drop(&edit);
    store_edit_note_too_large(&edit);
    store_edit_end(&edit);
}

void binary_refused(struct exec *x, struct request *rq)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);
    const struct verb *verb = verb_of(h.opcode);

    if ((uint32_t)h.extras_len + h.key_len > h.body_len) {
        refuse_and_close(x, &h, BINARY_UNKNOWN);
        return;
    }
    if (!may_go_on(x, &h, verb))
        return;
    if (verb->marks & FOR_ALL) { /* the value is too long for a name and a password */
        counter_add(x->counters, auth_failures, 1);
        binary_reply_error(x, &h, BINARY_INVALID);
        return;
    }
    counter_add(x->counters, too_large, 1);
    if (binary_is_set(h.opcode))
        drop_outdated(x, rq->argv[1]);
    binary_reply_error(x, &h, BINARY_TOO_LARGE);
}

void binary_refuse_stranger(struct exec *x, const uint8_t *head)
{
    struct binary_header h = binary_header_decode(head);

    counter_add(x->counters, protocol_errors, 1);
    binary_reply_error(x, &h, BINARY_AUTH_FAILURE);
}

void binary_refuse_origin(struct exec *x, const struct request *rq, const char *text)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);
    struct slice words = slice_of(text);
    uint8_t *p = out_room(x->out, BINARY_HEADER + words.len);

    p = binary_put_header(p, &h, BINARY_INTERNAL, 0, 0, words.len, 0);
    memcpy(p, words.data, words.len);
    out_commit(x->out, p + words.len);
}

void binary_refuse_access(struct exec *x, const struct request *rq)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);

    binary_reply_error(x, &h, BINARY_AUTH_FAILURE);
}

bool binary_read_set(const struct request *rq, uint32_t *flags, int64_t *exptime)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);

    if (!binary_is_set(h.opcode) || h.cas != 0 || h.extras_len != STORE_EXTRAS)
        return false;
    *flags = binary_u32(binary_extras(rq));
    *exptime = binary_seconds(binary_u32(binary_extras(rq) + 4));
    return true;
}

void binary_answer_written(struct exec *x, const struct request *rq, bool found)
{
    struct binary_header h = binary_header_decode(rq->argv[0].data);

    if (!found)
        binary_reply_error(x, &h, BINARY_NOT_FOUND);
    else if (!(verb_of(h.opcode)->marks & QUIET))
        binary_reply_done(x, &h, 0);
}

struct request binary_in_words(const struct request *rq, struct binary_words *room)
{
    enum { RELATIVE_MAX = 30 * 24 * 3600 };
    const struct command *command = binary_command(rq);
    struct binary_header h = binary_header_decode(rq->argv[0].data);
    bool secret = command == NULL || (verb_of(h.opcode)->marks & FOR_ALL);
    uint32_t seconds = !secret && h.extras_len == STORE_EXTRAS ? binary_u32(binary_extras(rq) + 4) : 0;
    struct slice *words = room->words;

    words[0] = slice_of(command != NULL ? command->name : "verbosity");
    words[1] = rq->argc > 1 ? rq->argv[1] : (struct slice){0};
    if (seconds > 0) {
        words[2] = rq->data;
        words[3] = slice_of(seconds > RELATIVE_MAX ? "EXAT" : "EX");
        words[4] = (struct slice){room->seconds, u64_to_text(room->seconds, seconds)};
        return (struct request){.argv = words, .argc = 5, .argv_max = 5};
    }
    return (struct request){
        .argv = words, .argc = rq->argc, .argv_max = 2, .data = secret ? slice_of("") : rq->data};
}
