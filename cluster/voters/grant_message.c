#include "cluster/voters/grant_message.h"

#include "cluster/members/message.h"
#include "server/base/check.h"

enum { HEAD = 3 + 4 * 8, ITEM = 2 + 1 + 8 + 8 + 4 + 8 };

/* ---- writing ---------------------------------------------------------- */

static void put(struct grant_writer *w, uint64_t value, unsigned bytes)
{
    number_put(w->bytes + w->len, __builtin_bswap64(value) >> (64 - 8 * bytes), bytes);
    w->len += bytes;
}

void grant_write(struct grant_writer *w, uint8_t *room, size_t size, unsigned granules,
                 const struct grant_message *m)
{
    CHECK(size >= HEAD);
    *w = (struct grant_writer){.bytes = room, .room = size};
    put(w, MESSAGE_VERSION, 1);
    put(w, m->type, 1);
    put(w, (unsigned)__builtin_ctz(granules), 1);
    put(w, m->asker, 8);
    put(w, (uint64_t)m->asked_us, 8);
    put(w, m->list, 8);
    put(w, m->marks, 8);
}

bool grant_write_item(struct grant_writer *w, const struct grant_item *item)
{
    if (w->room - w->len < ITEM)
        return false;
    put(w, item->granule, 2);
    put(w, item->flags, 1);
    put(w, item->data_epoch.number, 8);
    put(w, item->data_epoch.founder, 8);
    put(w, item->data_epoch.transfers, 4);
    put(w, item->mark, 8);
    w->count++;
    return true;
}

/* ---- reading ---------------------------------------------------------- */

static uint64_t get(const uint8_t **from, unsigned bytes)
{
    *from += bytes;
    return __builtin_bswap64(number_get(*from - bytes, bytes)) >> (64 - 8 * bytes);
}

struct grant_item grant_message_item(const struct grant_message *m, unsigned i)
{
    const uint8_t *at = m->items + (size_t)i * ITEM;
    struct grant_item item;

    CHECK(i < m->count);
    item.granule = (unsigned)get(&at, 2);
    item.flags = (unsigned)get(&at, 1);
    item.data_epoch.number = get(&at, 8);
    item.data_epoch.founder = get(&at, 8);
    item.data_epoch.transfers = (uint32_t)get(&at, 4);
    item.mark = get(&at, 8);
    return item;
}

static bool data_epoch_fits(const struct data_epoch *epoch)
{
    return epoch->number > 0 && epoch->number <= INT64_MAX && epoch->transfers <= INT32_MAX;
}

/* Returns true if an item has exactly the fields that this type of message uses. */
static bool item_fits(enum grant_message_type type, const struct grant_item *item)
{
    const struct data_epoch *epoch = &item->data_epoch;
    bool marked = item->mark != 0, none = epoch->number == 0 && epoch->founder == 0 && epoch->transfers == 0;

    switch (type) {
    case GRANT_ASK:
        return data_epoch_fits(epoch) &&
               (item->flags <= GRANT_FLAG_SERVING || (item->flags == GRANT_RELEASED && !marked));
    case GRANT_ANSWERS:
        return data_epoch_fits(epoch) &&
               (item->flags <= GRANT_FLAG_GRANTED ||
                item->flags == (GRANT_FLAG_GRANTED | GRANT_FLAG_VOUCHES) ||
                item->flags == (GRANT_FLAG_GRANTED | GRANT_FLAG_VOUCHES | GRANT_FLAG_REVOUCHES)) &&
               marked == (item->flags != 0);
    case GRANT_TAKE_OVER:
        return data_epoch_fits(epoch) && item->flags == 0 && marked && item->mark <= INT64_MAX;
    case GRANT_OFFER:
        return data_epoch_fits(epoch) && item->flags <= GRANT_UNUSED && item->mark <= UINT32_MAX;
    case GRANT_WITHDRAW: return data_epoch_fits(epoch) && item->flags == 0 && !marked;
    case GRANT_FETCH: return none && item->flags == 0 && !marked;
    case GRANT_GIVEN: return (none || data_epoch_fits(epoch)) && item->flags == 0 && !marked;
    case GRANT_RENEW:
    case GRANT_RENEWED:
    case GRANT_OTHERS: break;
    }
    return false;
}

/* Returns true if the fields before the items are those that this type of message uses. */
static bool head_fits(const struct grant_message *m)
{
    bool claims = m->type == GRANT_TAKE_OVER || m->type == GRANT_OFFER || m->type == GRANT_WITHDRAW;
    bool lists = claims || m->type == GRANT_RENEW || m->type == GRANT_ASK || m->type == GRANT_OTHERS;
    bool marks = m->type == GRANT_RENEW || m->type == GRANT_RENEWED;
    bool items = claims || m->type == GRANT_ASK || m->type == GRANT_FETCH || m->type == GRANT_ANSWERS ||
                 m->type == GRANT_GIVEN;

    return (lists || m->list == 0) && (marks || m->marks == 0) && items == (m->count > 0) && m->asker != 0;
}

bool grant_message_is(struct slice packet)
{
    return packet.len >= 2 && packet.data[0] == MESSAGE_VERSION && packet.data[1] >= GRANT_RENEW;
}

bool grant_message_read(struct slice packet, unsigned granules, struct grant_message *m)
{
    const uint8_t *at = packet.data + 3;

    if (packet.len < HEAD || !grant_message_is(packet) ||
        (packet.data[1] > GRANT_TAKE_OVER && packet.data[1] != GRANT_OFFER &&
         packet.data[1] != GRANT_WITHDRAW) ||
        packet.data[2] != (unsigned)__builtin_ctz(granules) || (packet.len - HEAD) % ITEM != 0)
        return false;
    m->type = (enum grant_message_type)packet.data[1];
    m->asker = get(&at, 8);
    m->asked_us = (int64_t)get(&at, 8);
    m->list = get(&at, 8);
    m->marks = get(&at, 8);
    m->items = at;
    m->count = (unsigned)((packet.len - HEAD) / ITEM);
    for (unsigned i = 0, lowest = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        if (item.granule < lowest || item.granule >= granules || !item_fits(m->type, &item))
            return false;
        lowest = item.granule + 1;
    }
    return head_fits(m);
}
