/* fuzz_packet.c - a packet between nodes is read correctly, or refused.
 *
 * Input: a packet. If it can be read, writing it again must give the same bytes. It is also sent to a node as
 * a datagram, on a stream, and as an encrypted frame, which it is not. The node must stay valid. */
#include "cluster/frame.h"
#include "cluster/members/member.h"
#include "tests/fuzz/lone_node.h"

static void check_codec(struct slice packet)
{
    uint8_t room[STREAM_MESSAGE_MAX];
    struct packet again;
    struct slice rest = packet;
    struct message message;

    if (!packet_open(&rest))
        return;
    packet_begin(&again, room, sizeof room);
    while (rest.len > 0 && packet_take(&rest, &message)) {
        HOLDS(packet_put(&again, &message));
        HOLDS(again.len == packet.len - rest.len);
    }
    HOLDS(memcmp(again.bytes, packet.data, again.len) == 0);
}

static void check_node(struct slice packet)
{
    struct membership_self self = {.id = {{1}}, .boots = 1, .weight = 1};
    struct membership_options options = membership_lan();
    struct message_sender origin = {.id = {{2}}};
    struct membership *m;
    struct transport_user user;

    options.members_max = 8;
    address_parse("10.0.0.1:1", &self.address);
    address_parse("10.0.0.2:1", &origin.address);
    m = membership_new(&options, &self, no_transport, (struct membership_hooks){0});
    HOLDS(m != NULL);
    membership_start(m);
    user = membership_user(m);
    for (int i = 0; i < 6; i++) {
        user.datagram(user.owner, &origin, packet);
        user.stream_message(user.owner, (uint64_t)(1000 + i / 3), &origin, packet);
        membership_check(m);
        now += 400000;
        user.alarm(user.owner);
        membership_check(m);
    }
    membership_free(&m);
}

static void check_frame(struct slice packet)
{
    struct keyring *ring = keyring_new();
    struct cluster_identity identity = {.generation = 1};
    struct node_id self = {{1}}, sender;
    uint8_t key[KEY_BYTES] = {1}, out[STREAM_MESSAGE_MAX];
    struct frame_stream stream = {0};
    struct frames *frames;
    uint32_t id;
    size_t len;

    HOLDS(ring != NULL && keyring_install(ring, key, &id) == KEYRING_DONE);
    frames = frames_new(ring, &identity, &self, 1, 4);
    HOLDS(frames != NULL);
    HOLDS(frame_open(frames, packet, out, &len, &sender) != FRAME_GOOD);
    HOLDS(frame_open_on(frames, &stream, packet, out, &len, &sender) != FRAME_GOOD);
    frames_free(&frames);
    keyring_free(&ring);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    uint8_t *copy;

    if (len > STREAM_MESSAGE_MAX)
        return 0;
    copy = exact_copy(in, len);
    check_codec((struct slice){copy, len});
    check_node((struct slice){copy, len});
    check_frame((struct slice){copy, len});
    free(copy);
    return 0;
}
