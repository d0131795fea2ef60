/* fuzz_grant_message.c - a packet between a node and a voter is read correctly, or refused.
 *
 * Input: a packet. If it can be read, writing it again must give the same bytes. A voter gets it as a
 * question, and a node as a reply. Both must stay valid. */
#include "cluster/placement.h"
#include "cluster/voters/grant_message.h"
#include "cluster/granule/serving_lease.h"
#include "cluster/transport.h"
#include "tests/fuzz/target.h"

enum { LEASE_US = 1000 };

static void check_codec(struct slice packet, const struct grant_message *m)
{
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;

    grant_write(&w, room, sizeof room, GRANULES_MIN, m);
    for (unsigned i = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        HOLDS(grant_write_item(&w, &item));
    }
    HOLDS(slice_equals(grant_written(&w), packet));
}

static void check_voter(const struct grant_message *m)
{
    struct grant_entry entries[GRANULES_MIN];
    struct voter_state voter;

    voter_start(&voter, entries, GRANULES_MIN, m->list, LEASE_US, m->marks, 0);
    for (int64_t now = 2 * LEASE_US; now < 6 * LEASE_US; now += LEASE_US / 2) {
        for (unsigned i = 0; i < m->count; i++) {
            struct grant_item item = grant_message_item(m, i);
            struct grant_request q = {
                item.granule, item.data_epoch, item.flags & GRANT_FLAG_SERVING, item.mark, {0}};
            if (item.flags & GRANT_RELEASED)
                voter_release(&voter, m->asker, item.granule, &item.data_epoch);
            else
                voter_ask(&voter, m->asker, &q, now);
        }
        voter_renew(&voter, m->asker, m->marks, now);
        voter_check(&voter);
    }
}

static void check_serving_lease(const struct grant_message *m)
{
    struct serving_lease_terms terms = {.self = m->asker,
                                        .voters = 1,
                                        .sets = {.now = 1},
                                        .span_us = serving_lease_span(LEASE_US),
                                        .adopted_us = -1};

    for (unsigned i = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        struct grant_reply a = {.granted = item.flags & GRANT_FLAG_GRANTED,
                                .vouches = item.flags & GRANT_FLAG_VOUCHES,
                                .revouches = item.flags & GRANT_FLAG_REVOUCHES,
                                .data_epoch = item.data_epoch,
                                .mark = item.mark};
        struct serving_lease t = {0};
        serving_lease_receive(&t, LEASE_ASKS_WITH_ITEMS, &item.data_epoch, m->asked_us);
        serving_lease_answered(&terms, &t, 0, m->asked_us, &a, m->asked_us);
        serving_lease_check(&terms, &t);
        serving_lease_drop(&t);
        serving_lease_begin(&terms, &t);
        serving_lease_answered(&terms, &t, 0, m->asked_us, &a, m->asked_us);
        serving_lease_check(&terms, &t);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct grant_message m;
    uint8_t *copy;

    if (len > DATAGRAM_MAX)
        return 0;
    copy = exact_copy(in, len);
    if (grant_message_read((struct slice){copy, len}, GRANULES_MIN, &m)) {
        check_codec((struct slice){copy, len}, &m);
        if (m.type == GRANT_ASK || m.type == GRANT_RENEW)
            check_voter(&m);
        if (m.type == GRANT_ANSWERS || m.type == GRANT_GIVEN)
            check_serving_lease(&m);
    }
    free(copy);
    return 0;
}
