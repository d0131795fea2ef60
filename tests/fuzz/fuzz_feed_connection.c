/* fuzz_feed_connection.c - a standby gets any FEED, and any messages behind it. It only sends STATUS
 * messages, and never confirms a message that it has not received.
 *
 * Input: the body of the FEED, and then steps as in whole_node.h. Each step is a message, and its argument is
 * the number. */
#include <poll.h>

#include "server/nodes/standby/feed_wire.h"
#include "tests/fuzz/whole_node.h"

/* The standby has a thread of its own. Returns false if it has closed the connection. */
static bool await_bytes(struct channel *c)
{
    HOLDS(poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, 30000) == 1);
    return channel_read(c);
}

/* Returns how many of the messages were records or manifests with the next number. */
static uint64_t send_messages(const struct channel *c, struct slice input)
{
    struct input_step step;
    struct out out = {0};
    uint64_t in_order = 0;

    while (next_step(&input, &step)) {
        feed_put_head(&out, &(struct feed_message){step.kind, step.argument, clock_items().ms, 0, step.body});
        out_append(&out, step.body.data, step.body.len);
        in_order +=
            (step.kind == FEED_RECORDS || step.kind == FEED_MANIFEST) && step.argument == in_order + 1;
    }
    channel_send(c, (struct slice){out.data, out.len});
    out_free(&out);
    return in_order;
}

static void check_statuses(struct slice rest, bool is_new, uint64_t in_order)
{
    struct feed_message m;
    uint64_t confirmed = 0;
    bool has_ended = !is_new; /* a new node knows no session that could be resumed */

    HOLDS(rest.len > 0);
    while (feed_cut(&rest, &m)) {
        HOLDS(m.kind == FEED_STATUS && m.body.len >= FEED_STATUS_BYTES && m.body.data[0] <= FEED_NO_ROOM);
        if (m.body.data[0] != FEED_GOES_ON) {
            has_ended = true;
            continue;
        }
        HOLDS(!has_ended && m.number >= confirmed && m.number <= in_order);
        confirmed = m.number;
    }
    HOLDS(rest.len == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    uint64_t in_order;

    if (len < PEER_FEED_BYTES)
        return 0;
    struct node n = node_start(SETUP_STANDBY);
    struct channel feed = node_link_in(&n);

    channel_send_frame(&feed, &n, &(struct peer_header){.kind = PEER_FEED},
                       (struct slice){in, PEER_FEED_BYTES});
    node_run(&n);
    HOLDS(await_bytes(&feed));
    in_order = send_messages(&feed, (struct slice){in + PEER_FEED_BYTES, len - PEER_FEED_BYTES});
    shutdown(feed.fd, SHUT_WR);
    while (await_bytes(&feed))
        ;
    check_statuses(channel_rest(&feed), in[PEER_FEED_BYTES - 1] != FEED_RESUMES, in_order);
    channel_close(&feed);
    node_stop(&n);
    return 0;
}
