#include "server/nodes/handover/joint/read_ahead.h"

#include "cluster/slot.h"
#include "protocol/cut.h"
#include "server/access/users.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/handover/joint/key_predictor.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/store/eviction/moved.h"
#include "server/store/eviction/overdraft.h"

enum {
    BATCH_MIN = 8,
    BATCH_MAX = 1024,
    SLOW_MS = 40,            /* how much longer than the quickest one a batch may take */
    RESERVE_BYTES = 2 << 20, /* rule 3 */
    LUA_MEMORY_PART = 2,     /* the lists may need this part of lua-memory-limit */
    LINK_BUFFER_PART = 4,    /* and a question this part of cluster-link-buffer */
    SCAN_WORDS_MAX = 8,
};

/* ---- observing the script ---- */

static bool has_predictor(struct read_ahead *a, const struct exec *x)
{
    if (a->predictor == NULL)
        a->predictor = key_predictor_new(option_live(x->options, lua_memory_limit) / LUA_MEMORY_PART);
    return a->predictor != NULL;
}

void read_ahead_start(struct read_ahead *a, const struct exec *x, const struct request *script)
{
    enum { FIRST_KEY = 3 };

    if (a->is_on || !has_predictor(a, x))
        return;
    a->is_on = true;
    a->batch_max = BATCH_MAX;
    a->quickest_ms = INT64_MAX;
    key_predictor_add_words(a->predictor, script->argv + FIRST_KEY, script->argc - FIRST_KEY);
}

void read_ahead_end(struct read_ahead *a)
{
    key_predictor_free(&a->predictor);
}

static void observe(void *arg, struct slice name)
{
    struct read_ahead *a = arg;

    key_predictor_observe(a->predictor, name);
    if (key_predictor_streak(a->predictor) > a->longest_streak)
        a->longest_streak = key_predictor_streak(a->predictor);
}

void read_ahead_on_call(struct read_ahead *a, struct exec *x, const struct command *c,
                        const struct request *rq)
{
    if (a->is_on)
        keys_each(x, c, rq, observe, a);
}

static bool scans_collection(const struct command *c)
{
    return strcmp(c->name, "sscan") == 0 || strcmp(c->name, "zscan") == 0 || strcmp(c->name, "hscan") == 0;
}

/* Leaves the members in the reply of a scan. Returns true if more will follow. */
static bool cut_cursor(struct slice *reply)
{
    struct slice word, cursor;
    size_t two;

    return cut_array(reply, &two) && cut_reply(reply, &word) && cut_bulk(word, &cursor) &&
           !slice_is(cursor, "0");
}

/* Repeats a step of a scan with a greater COUNT, to see the members of the next steps, too. */
static void scan_ahead(const struct read_ahead *a, struct exec *x, const struct command *c,
                       const struct request *rq, uint32_t count)
{
    struct slice words[SCAN_WORDS_MAX + 2];
    struct out reply = {.limit = option_live(x->options, lua_memory_limit) / LUA_MEMORY_PART}, *out = x->out;
    uint8_t text[20];

    memcpy(words, rq->argv, rq->argc * sizeof *words);
    words[rq->argc] = slice_of("count");
    words[rq->argc + 1] = (struct slice){text, u64_to_text(text, count)};
    /* cppcheck-suppress autoVariables */
    x->out = &reply;
    c->handler(x, &(struct request){.argv = words, .argc = rq->argc + 2});
    x->out = out;
    key_predictor_add_reply(a->predictor, (struct slice){reply.data, out_pending(&reply)});
    out_free(&reply);
}

/* A step of a scan has about ten members by default, which would make small batches. */
static void add_scanned(const struct read_ahead *a, struct exec *x, const struct command *c,
                        const struct request *rq, struct slice members)
{
    uint32_t count = a->longest_streak < PREDICTED_KEYS_MAX / 4 ? 4 * a->longest_streak : PREDICTED_KEYS_MAX;
    bool goes_on = cut_cursor(&members);
    size_t len = 0;

    if (!cut_array(&members, &len) || (count > 0 && key_predictor_knows(a->predictor, members)))
        return;
    /* A script that has asked only for the first step may not want more. */
    if (goes_on && !slice_is(rq->argv[2], "0") && 2 * len < count && rq->argc <= SCAN_WORDS_MAX)
        scan_ahead(a, x, c, rq, count);
    else
        key_predictor_add_reply(a->predictor, members);
}

static bool is_list(const struct out *reply)
{
    return out_pending(reply) > strlen("*0\r\n") && reply->pins_len == 0 &&
           (reply->data[0] == '*' || reply->data[0] == '~' || reply->data[0] == '%');
}

void read_ahead_on_reply(struct read_ahead *a, struct exec *x, const struct command *c,
                         const struct request *rq, const struct out *reply)
{
    struct slice bytes = {reply->data, reply->len};

    if (!is_list(reply) || x->session->redirects || routes_all_here(x->server, x->worker->routes.routes) ||
        !has_predictor(a, x))
        return;
    if (scans_collection(c))
        add_scanned(a, x, c, rq, bytes);
    else
        key_predictor_add_reply(a->predictor, bytes);
}

/* ---- guessing ---- */

struct guessing {
    struct search *search;
    struct question *question;
    uint32_t left;
    bool has_room, may_keep; /* rule 3 */
};

/* Returns true if the script's user has any right to this key. */
static bool may_use(const struct session *s, struct slice name)
{
    const struct request_word key = {.name = name};
    const struct request_rights request = {.command = -1, .keys = &key, .keys_len = 1};
    const struct rights *rights;
    uint32_t word;

    if (!(s->modes & SESSION_LIMITED))
        return true;
    rights = s->user->rights;
    return rights != NULL && rights_check(rights, &request, &word) == ACCESS_GIVEN;
}

/* A kept key with a host has rules of its own (hosting.h). A guess must not impose them on the question, nor
 * keep the host's granule from moving. */
static bool is_harmless(const struct guessing *g, struct slice name)
{
    struct exec *x = g->search->x;
    uint64_t host = hosting_for(x->worker, x->db, name);

    if (host != 0 && (host != g->question->host ||
                      joint_keys_is_closed(x->server->joint_keys, host_granule(host), x->steady)))
        return false;
    return (g->has_room || !store_is_unevictable(x->store, x->db, name, false)) &&
           (g->may_keep || !store_keeps(x->store, x->db, name));
}

static bool guess(void *arg, struct slice name)
{
    struct guessing *g = arg;
    const struct exec *x = g->search->x;
    const struct question *q = g->question;
    size_t before = q->len;

    if (joint_keys_sizes(x->server->joint_keys).guests >=
            (size_t)option_live(x->options, joined_keys_max) / 2 ||
        q->len >= option_live(x->options, cluster_link_buffer) / LINK_BUFFER_PART)
        return false;
    if (name.len <= STORE_KEY_MAX &&
        routes_holder(x->worker->routes.routes, slot_of_key(name)) == q->member &&
        may_use(x->session, name) && is_harmless(g, name))
        joint_ask_for(g->search, q->member, name);
    g->question->guessed_len += q->len - before;
    g->left -= q->len > before;
    return g->left > 0;
}

void read_ahead_add(struct read_ahead *a, struct search *s)
{
    struct exec *x = s->x;
    uint64_t room, reserve = 0;

    a->guessed = 0;
    if (!a->is_on || s->questions == NULL || key_predictor_streak(a->predictor) == 0)
        return;
    room = store_room_for_unevictable(x->store, 0);
    for (struct question *q = s->questions; q != NULL; q = q->next) {
        struct guessing g = {.search = s, .question = q, .left = a->batch_max};

        if (q->len == JOINT_PROCESS_BYTES) /* it only renews a grant */
            continue;
        reserve += RESERVE_BYTES;
        g.has_room = room >= reserve;
        g.may_keep = store_may_keep(x->store, x->local, reserve);
        key_predictor_each(a->predictor, guess, &g);
        a->guessed += a->batch_max - g.left;
    }
    counter_add(x->counters, joint_read_ahead, a->guessed);
}

void read_ahead_adapt(struct read_ahead *a, int64_t waited_ms, uint64_t arrived)
{
    uint64_t most;

    if (waited_ms < a->quickest_ms)
        a->quickest_ms = waited_ms;
    if (a->guessed == 0)
        return;
    if (waited_ms - a->quickest_ms > SLOW_MS)
        most = arrived / 2;
    else
        most = 2 * (arrived < a->guessed ? arrived : a->batch_max);
    a->batch_max = most < BATCH_MIN ? BATCH_MIN : most > BATCH_MAX ? BATCH_MAX : (uint32_t)most;
}
