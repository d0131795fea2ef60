/* fuzz_move.c - any bytes are refused as a MOVE, or its head is skipped exactly: it concerns a key if the
 * question inside of it does. The head is longer if the nodes retain the items that they send. */
#include "server/nodes/handover/move_inside.h"
#include "tests/fuzz/target.h"

static struct server server;
static struct worker worker = {.server = &server};
static struct gate_keys keys;

static void open_store(void)
{
    const struct store_config config = {.memory_max = 16 << 20, .workers = 1, .scope = EVICT_NOTHING};
    char why[256];

    HOLDS((server.store = store_new(&config, why, sizeof why)) != NULL);
    HOLDS(gate_keys_add(&keys, store_key(server.store, slice_of("key")).hash));
}

static bool names_the_key(const uint8_t *in, size_t len)
{
    uint8_t last = len >= MOVE_HEAD ? in[MOVE_HEAD - 1] : 0, kind = last & MOVE_KIND;
    size_t head = last >= MOVE_KIND_RETAINS ? MOVE_HEAD + MOVE_UNCERTAIN + MOVE_HOST : MOVE_HEAD;

    return len >= head && (kind == PEER_TAKE || kind == PEER_JOIN || kind == PEER_BACK) &&
           move_names_some(&worker, kind, (struct slice){in + head, len - head}, &keys);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    const struct node_question question = {.body = {in, len}};

    if (server.store == NULL)
        open_store();
    HOLDS(move_is_about(&worker, &question, &keys) == names_the_key(in, len));
    return 0;
}
