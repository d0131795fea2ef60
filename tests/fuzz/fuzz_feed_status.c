/* fuzz_feed_status.c - a holder reads any bytes from its standby. It only takes a message for confirmed if it
 * has sent it, and if a STATUS before the first refusal says so.
 *
 * Input: byte 0 says how many of the queued messages were sent on this connection. The rest is the stream. */
#include <sys/socket.h>
#include <unistd.h>

#include "server/nodes/standby/feed.h"
#include "tests/fuzz/target.h"

enum { QUEUED = 3, STREAM_MAX = 4096 };

static void fill_queue(struct feed *f, unsigned sent)
{
    static const struct manifest manifest;

    for (unsigned i = 1; i <= QUEUED; i++) {
        if (i == sent + 1)
            f->unsent = NULL; /* so this message becomes the first unsent one */
        feed_tell(f, &manifest, i, false);
    }
    if (sent == QUEUED)
        f->unsent = NULL;
    f->is_greeted = true;
}

static uint64_t highest_confirmation(struct slice stream, unsigned sent)
{
    struct feed_message m;
    uint64_t highest = 0;

    while (feed_cut(&stream, &m) && m.kind == FEED_STATUS && m.body.len >= FEED_STATUS_BYTES &&
           m.body.data[0] == FEED_GOES_ON && m.number >= highest && m.number <= sent)
        highest = m.number;
    return highest;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    static struct loop *loop;
    struct feed f = {.status = FEED_OVER, .ahead_ms = INT64_MIN};
    int fds[2];

    if (len < 2 || len > STREAM_MAX)
        return 0;
    struct slice stream = {in + 1, len - 1};
    unsigned sent = in[0] % (QUEUED + 1);

    HOLDS(loop != NULL || (loop = loop_new()) != NULL);
    HOLDS(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    HOLDS(feed_wire_open(&f.wire, loop, fds[0], NULL));
    fill_queue(&f, sent);
    HOLDS(write(fds[1], stream.data, stream.len) == (ssize_t)stream.len);
    HOLDS(feed_receive(&f, NULL) == (f.confirmed > 0));
    HOLDS(f.confirmed == highest_confirmation(stream, sent) && f.manifest_confirmed == f.confirmed);
    HOLDS((f.first == NULL) == (f.confirmed == QUEUED) && f.round_trip_ms >= 0);
    HOLDS((f.failure != NULL) == (f.wire.loop == NULL));
    f.state = FEED_SYNCING;
    feed_end(&f);
    close(fds[1]);
    return 0;
}
