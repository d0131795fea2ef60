#include "cluster/seats/seat_message.h"

#include "cluster/members/message.h"
#include "server/base/check.h"

enum { HEAD = 3 + 4 * 8, ITEM = 2 + 1 + 8 + 8 + 4 + 8 };

/* ---- writing ---------------------------------------------------------- */

static void put(struct seat_writer *w, uint64_t value, unsigned bytes)
{
    while (bytes-- > 0)
        w->bytes[w->len++] = (uint8_t)(value >> 8 * bytes);
}

void seat_write(struct seat_writer *w, uint8_t *room, size_t size, unsigned granules,
                const struct seat_message *m)
{
    CHECK(size >= HEAD);
    *w = (struct seat_writer){.bytes = room, .room = size};
    put(w, MESSAGE_VERSION, 1);
    put(w, m->type, 1);
    put(w, (unsigned)__builtin_ctz(granules), 1);
    put(w, m->asker, 8);
    put(w, (uint64_t)m->asked_us, 8);
    put(w, m->list, 8);
    put(w, m->marks, 8);
}

bool seat_write_item(struct seat_writer *w, const struct seat_item *item)
{
    if (w->room - w->len < ITEM)
        return false;
    put(w, item->granule, 2);
    put(w, item->flags, 1);
    put(w, item->lineage.number, 8);
    put(w, item->lineage.founder, 8);
    put(w, item->lineage.gifts, 4);
    put(w, item->mark, 8);
    w->count++;
    return true;
}

/* ---- reading ---------------------------------------------------------- */

static uint64_t get(const uint8_t **from, unsigned bytes)
{
    uint64_t value = 0;

    while (bytes-- > 0)
        value = value << 8 | *(*from)++;
    return value;
}

struct seat_item seat_message_item(const struct seat_message *m, unsigned i)
{
    const uint8_t *at = m->items + (size_t)i * ITEM;
    struct seat_item item;

    CHECK(i < m->count);
    item.granule = (unsigned)get(&at, 2);
    item.flags = (unsigned)get(&at, 1);
    item.lineage.number = get(&at, 8);
    item.lineage.founder = get(&at, 8);
    item.lineage.gifts = (uint32_t)get(&at, 4);
    item.mark = get(&at, 8);
    return item;
}

static bool lineage_fits(const struct lineage *l)
{
    return l->number > 0 && l->number <= INT64_MAX && l->gifts <= INT32_MAX;
}

/* Returns true if an item has exactly the fields that this type of message uses. */
static bool item_fits(enum seat_message_type type, const struct seat_item *item)
{
    const struct lineage *l = &item->lineage;
    bool marked = item->mark != 0, none = l->number == 0 && l->founder == 0 && l->gifts == 0;

    switch (type) {
    case SEAT_ASK:
        return lineage_fits(l) && (item->flags <= SEAT_SERVING || (item->flags == SEAT_RELEASED && !marked));
    case SEAT_ANSWERS:
        return lineage_fits(l) &&
               (item->flags <= SEAT_GRANTED || item->flags == (SEAT_GRANTED | SEAT_VOUCHES) ||
                item->flags == (SEAT_GRANTED | SEAT_VOUCHES | SEAT_ANEW)) &&
               marked == (item->flags != 0);
    case SEAT_INHERIT: return lineage_fits(l) && item->flags == 0 && marked && item->mark <= INT64_MAX;
    case SEAT_OFFER: return lineage_fits(l) && item->flags <= SEAT_UNUSED && item->mark <= UINT32_MAX;
    case SEAT_WITHDRAW: return lineage_fits(l) && item->flags == 0 && !marked;
    case SEAT_FETCH: return none && item->flags == 0 && !marked;
    case SEAT_GIVEN: return (none || lineage_fits(l)) && item->flags == 0 && !marked;
    case SEAT_RENEW:
    case SEAT_RENEWED:
    case SEAT_OTHERS:
    case SEAT_STAND: break;
    }
    return false;
}

/* Returns true if the fields before the items are those that this type of message uses. */
static bool head_fits(const struct seat_message *m)
{
    bool stands = m->type == SEAT_STAND;
    bool lists = m->type == SEAT_RENEW || m->type == SEAT_ASK || m->type == SEAT_OTHERS ||
                 m->type == SEAT_INHERIT || stands;
    bool marks = m->type == SEAT_RENEW || m->type == SEAT_RENEWED || stands;
    bool items = m->type == SEAT_ASK || m->type == SEAT_FETCH || m->type == SEAT_ANSWERS ||
                 m->type == SEAT_GIVEN || m->type == SEAT_INHERIT;

    if (m->type == SEAT_OFFER || m->type == SEAT_WITHDRAW)
        lists = items = true;
    return (lists || m->list == 0) && (marks || m->marks == 0) && items == (m->count > 0) && m->asker != 0;
}

bool seat_message_is(struct slice packet)
{
    return packet.len >= 2 && packet.data[0] == MESSAGE_VERSION && packet.data[1] >= SEAT_RENEW;
}

bool seat_message_read(struct slice packet, unsigned granules, struct seat_message *m)
{
    const uint8_t *at = packet.data + 3;

    if (packet.len < HEAD || !seat_message_is(packet) ||
        (packet.data[1] > SEAT_STAND && packet.data[1] != SEAT_OFFER && packet.data[1] != SEAT_WITHDRAW) ||
        packet.data[2] != (unsigned)__builtin_ctz(granules) || (packet.len - HEAD) % ITEM != 0)
        return false;
    m->type = (enum seat_message_type)packet.data[1];
    m->asker = get(&at, 8);
    m->asked_us = (int64_t)get(&at, 8);
    m->list = get(&at, 8);
    m->marks = get(&at, 8);
    m->items = at;
    m->count = (unsigned)((packet.len - HEAD) / ITEM);
    for (unsigned i = 0, least = 0; i < m->count; i++) {
        struct seat_item item = seat_message_item(m, i);
        if (item.granule < least || item.granule >= granules || !item_fits(m->type, &item))
            return false;
        least = item.granule + 1;
    }
    return head_fits(m);
}
