/* fuzz_inbound.c - a node gets any requests and messages over a link. It stays valid, and answers each call
 * at most once, in a form that the sender can decode.
 *
 * Input: see whole_node.h. Each step is a frame. Its argument contains the dialect in the lowest two bits,
 * and the other flags. */
#include "protocol/cut.h"
#include "server/nodes/handover/move_inside.h"
#include "server/nodes/inbound/inbound_inside.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/sentinel/election.h"
#include "tests/fuzz/whole_node.h"

enum { CALLS_MAX = 64 };

struct sent_call {
    struct peer_header header;
    struct slice body;
    bool is_answered;
};

/* These commands may run for as long as their arguments say. */
static bool may_take_long(struct slice body)
{
    static const char *const words[] = {"eval", "function", "randmember", "randfield"};

    for (size_t at = 0; at < body.len; at++) {
        for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
            size_t len = strlen(words[i]);

            if (len <= body.len - at && slice_is((struct slice){body.data + at, len}, words[i]))
                return true;
        }
    }
    return false;
}

/* The answer has one entry for each key of the question. */
static void check_take(struct worker *w, struct slice question, struct slice answer)
{
    struct slice names = {question.data + 2, question.len - 2}, name;
    enum taken_what what;
    struct wire_item item;
    uint8_t db;

    while (key_name_cut(&names, &db, &name)) {
        HOLDS(move_cut_item(w, &answer, &(struct call_answer){.written = w->now}, &what, &item));
        HOLDS(what != TAKEN_WIRE_ITEM || (item.db == db && slice_equals(item.key, name)));
    }
    HOLDS(names.len == 0 && answer.len == 0);
}

static void check_page(struct slice answer)
{
    struct slice name;
    uint64_t cursor;
    unsigned keys;
    uint8_t db;

    HOLDS(page_open(&answer, &cursor, &keys));
    for (; keys > 0; keys--)
        HOLDS(key_name_cut(&answer, &db, &name));
    HOLDS(answer.len == 0);
}

static void check_bundle(struct slice requests, struct slice results)
{
    struct slice part;

    while (peer_next_part(&requests, &part))
        HOLDS(peer_next_part(&results, &part) && part.len > 0 && part.data[0] < PEER_STATUSES);
    HOLDS(results.len == 0);
}

static void check_answer(struct worker *w, const struct sent_call *call, struct slice answer)
{
    struct master_ballot ballot;
    struct lend_answer loan;
    struct slice reply;

    switch (call->header.kind) {
    case PEER_TAKE: check_take(w, call->body, answer); break;
    case PEER_BATCH: check_page(answer); break;
    case PEER_BUNDLE: check_bundle(call->body, answer); break;
    case PEER_BALLOT: HOLDS(master_ballot_take(answer, &ballot)); break;
    case PEER_LOCK: HOLDS(answer.len % 8 == SHARE_ANSWER_BYTES && answer.data[0] <= SHARE_FAILED); break;
    case PEER_WATCH: HOLDS(answer.len == 4 || answer.len == 8); break;
    case PEER_MOVE: HOLDS(call->body.len < MOVE_HEAD || answer.len >= MOVE_ANSWER_HEAD); break;
    case PEER_LEND:
        HOLDS(lend_read(answer, &loan) && loan.ms <= (uint32_t)w->exec.options->cluster_lease_ms / LEND_PART);
        break;
    case PEER_REQUEST:
    case PEER_TRANSACTION:
        if (memmem(call->body.data, call->body.len, "snapshot", 8) != NULL)
            break; /* see fuzz_snapshot.c */
        HOLDS(call->header.dialect > PEER_RESP3 || (cut_reply(&answer, &reply) && answer.len == 0));
        break;
    default: break;
    }
}

/* With several workers, a node first finds out whether a message names a key that another worker has claimed.
 */
static void check_concerns(const struct worker *w, const struct peer_header *h, struct slice body)
{
    static node_question_is_about *const functions[UINT8_MAX + 1] = {
        [PEER_LEND] = lend_is_about,  [PEER_TAKE] = handover_take_is_about, [PEER_JOIN] = joint_is_about,
        [PEER_BACK] = joint_is_about, [PEER_SPARED] = joint_is_about,       [PEER_MOVE] = move_is_about};
    struct gate_keys keys = {.len = 1, .hashes = {store_key(w->server->store, slice_of("a")).hash}};
    uint8_t *copy = exact_copy(body.data, body.len);
    struct node_question question = {.header = h, .body = {copy, body.len}};

    if (functions[h->kind] != NULL && functions[h->kind](w, &question, &keys))
        HOLDS(memchr(copy, 'a', body.len) != NULL);
    free(copy);
}

static void check_frames(struct node *n, struct channel *link, struct sent_call *calls, uint32_t len)
{
    struct peer_header h;
    struct slice body;

    channel_receive(link, n);
    while (channel_next_frame(link, &h, &body)) {
        if (h.kind == PEER_INVALID)
            continue;
        HOLDS((h.kind == PEER_ANSWER || h.kind == PEER_PARKED) && h.id < len && !calls[h.id].is_answered);
        if (h.kind == PEER_PARKED)
            continue;
        calls[h.id].is_answered = true;
        HOLDS(body.data[0] < PEER_STATUSES);
        if (body.data[0] == PEER_OK)
            check_answer(n->worker, &calls[h.id], (struct slice){body.data + 1, body.len - 1});
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct sent_call calls[CALLS_MAX];
    struct input_step step;
    uint32_t id = 0;

    if (len == 0)
        return 0;
    struct slice input = {in + 1, len - 1};
    struct node n = node_start(in[0]);
    struct channel link = node_link_in(&n);

    if (in[0] & SETUP_SENTINEL)
        node_tick(&n); /* so that it knows the sender of a ballot */
    while (id < CALLS_MAX && !link.is_closed && next_step(&input, &step)) {
        struct peer_header h = {.kind = step.kind,
                                .dialect = step.argument & 3,
                                .flags = (uint8_t)(step.argument & ~(3 | PEER_BY_CLOCK)),
                                .id = id,
                                .time_ms = 60000};

        if (step.kind == PEER_FORGET) /* the argument is the call */
            h = (struct peer_header){.kind = PEER_FORGET, .id = step.argument};
        if (step.kind == PEER_CONFIRM || step.kind == PEER_UNLOCK) /* the argument is a count or a token */
            h = (struct peer_header){.kind = step.kind, .epoch = step.argument};
        if (may_take_long(step.body))
            continue;
        calls[id++] = (struct sent_call){h, step.body, false};
        check_concerns(n.worker, &h, step.body);
        channel_send_frame(&link, &n, &h, step.body);
        check_frames(&n, &link, calls, id);
        /* Only an answer that waits for the standby or for a receipt comes later. */
        HOLDS(!inbound_is_question(&h) || calls[id - 1].is_answered || link.is_closed ||
              (in[0] & SETUP_STANDBY) || n.server->receipts.last > 0);
    }
    node_tick(&n);
    check_frames(&n, &link, calls, id);
    channel_close(&link);
    node_stop(&n);
    return 0;
}
