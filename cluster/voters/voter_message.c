#include "cluster/voters/voter_message.h"

#include "cluster/members/message.h"

enum { HEAD = 3 + 5 * 8, RANK_SHIFT = 13, RANK_BITS = 7 << RANK_SHIFT };

size_t voter_message_write(const struct voter_message *m, uint8_t room[VOTER_MESSAGE_MAX])
{
    uint64_t history = m->history | (uint64_t)m->rank << RANK_SHIFT;
    uint64_t numbers[] = {m->list, m->ballot.round, m->type == VOTER_HERE ? m->seeds : m->ballot.leader,
                          m->accepted.round, m->type == VOTER_HERE ? history : m->accepted.leader};

    room[0] = MESSAGE_VERSION;
    room[1] = (uint8_t)m->type;
    room[2] = m->flags;
    for (size_t i = 0; i < 5; i++)
        big_endian_put(room + 3 + 8 * i, numbers[i], 8);
    return HEAD + (m->record.number > 0 ? voters_write(&m->record, room + HEAD) : 0);
}

bool voter_message_read(struct slice packet, struct voter_message *m)
{
    struct slice rest = {packet.data + HEAD, packet.len - HEAD};
    uint64_t numbers[5];

    if (packet.len < HEAD || packet.data[0] != MESSAGE_VERSION || packet.data[1] < VOTER_HERE ||
        packet.data[1] > VOTER_REFUSED)
        return false;
    memcpy(numbers, packet.data + 3, sizeof numbers);
    *m = (struct voter_message){.type = packet.data[1],
                                .flags = packet.data[2],
                                .list = be64toh(numbers[0]),
                                .ballot = {be64toh(numbers[1]), be64toh(numbers[2])},
                                .accepted = {be64toh(numbers[3]), be64toh(numbers[4])}};
    if (m->type == VOTER_HERE) {
        m->seeds = m->ballot.leader;
        m->history = m->accepted.leader & ~(uint64_t)RANK_BITS;
        m->rank = (enum merge_rank)((m->accepted.leader & RANK_BITS) >> RANK_SHIFT);
    }
    if (rest.len > 0 && (!voters_read(&rest, &m->record) || rest.len > 0))
        return false;
    /* Rounds must be small enough to be raised further. */
    if (m->ballot.round > INT64_MAX || m->accepted.round > INT64_MAX)
        return false;
    switch (m->type) {
    case VOTER_HERE: return m->ballot.round == 0 && m->accepted.round == 0;
    case VOTER_PROMISED: return m->ballot.round > 0 && (m->accepted.round > 0) == (m->record.number > 0);
    case VOTER_ACCEPT: return m->ballot.round > 0 && m->accepted.round == 0 && m->record.number > 0;
    case VOTER_PROMISE:
    case VOTER_ACCEPTED:
    case VOTER_REFUSED: return m->ballot.round > 0 && m->accepted.round == 0 && m->record.number == 0;
    }
    return false;
}
