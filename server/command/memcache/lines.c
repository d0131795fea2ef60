#include "server/command/memcache/lines.h"

#include "server/command/memcache/memcache_edit.h"

/* ---- flags of commands that depend on the flags of a meta request ---- */

#define FLAG(letter) (UINT64_C(1) << ((letter) - 'A'))

/* Returns a FLAG() for each letter with which a word begins. */
static uint64_t flags_from(const struct request *rq, uint32_t from)
{
    uint64_t letters = 0;

    for (uint32_t i = from; i < rq->argc; i++) {
        if (rq->argv[i].len > 0 && rq->argv[i].data[0] >= 'A' && rq->argv[i].data[0] <= 'z')
            letters |= FLAG(rq->argv[i].data[0]);
    }
    return letters;
}

/* The flags of an mg. With N, R or T, it may change the item: N creates an item, R gives a client the lease
 * to refresh it, and T changes its expiry time. CMD_LASTS means that the reply stays the same until the value
 * changes. This is not true with t, l and h, because they depend on the time and on other reads. O belongs to
 * this request only, and L can change without the value. */
static uint32_t mg_flags(uint32_t flags, const struct request *rq)
{
    const uint64_t writing = FLAG('N') | FLAG('R') | FLAG('T');
    uint64_t given = flags_from(rq, 2);

    if (given & (writing | FLAG('t') | FLAG('l') | FLAG('h') | FLAG('O') | FLAG('E') | FLAG('L')))
        flags &= ~(uint32_t)CMD_LASTS;
    return given & writing ? (flags & ~(uint32_t)CMD_READONLY) | CMD_WRITE | CMD_REPEATS : flags;
}

/* A request with a cas number must not be repeated, because the number changes after the first success. The
 * other modes depend on the present item. */
static uint32_t ms_flags(uint32_t flags, const struct request *rq)
{
    return flags_from(rq, 3) & (FLAG('C') | FLAG('M')) ? flags & ~(uint32_t)CMD_REPEATS : flags;
}

static uint32_t md_flags(uint32_t flags, const struct request *rq)
{
    return flags_from(rq, 2) & FLAG('C') ? flags & ~(uint32_t)CMD_REPEATS : flags;
}

/* ---- the table ---- */

static const struct command rows[] = {
#define MEMCACHE(verb, function, does, first, last, least, most, text, ...)                                  \
    {.name = #verb,                                                                                          \
     .handler = function,                                                                                    \
     .arity = -(least),                                                                                      \
     .words_max = most,                                                                                      \
     .flags = (does) | CMD_MEMCACHED,                                                                        \
     .first_key = first,                                                                                     \
     .last_key = last,                                                                                       \
     .key_step = (first) > 0,                                                                                \
     .summary = text,                                                                                        \
     __VA_ARGS__},
#include "server/command/memcache/memcache.def"
};

enum { ROWS = sizeof rows / sizeof *rows, HEAD = 8 };

/* The first eight bytes of each command name, padded with zeros. So the search needs one comparison for each
 * row. The table is filled before main() runs. */
static uint64_t heads[ROWS];
static uint8_t lengths[ROWS];

static inline uint64_t head_of(const uint8_t *data, size_t len)
{
    uint64_t head = 0;

    switch (len) {
    case 2: memcpy(&head, data, 2); break;
    case 3: memcpy(&head, data, 3); break;
    case 4: memcpy(&head, data, 4); break;
    default: memcpy(&head, data, len < HEAD ? len : HEAD);
    }
    return head;
}

__attribute__((constructor)) static void fill_heads(void)
{
    for (size_t i = 0; i < ROWS; i++) {
        lengths[i] = (uint8_t)strlen(rows[i].name);
        heads[i] = head_of((const uint8_t *)rows[i].name, lengths[i]);
    }
}

const struct command *memcache_command(struct slice verb)
{
    uint64_t head = head_of(verb.data, verb.len);

    for (size_t i = 0; i < ROWS; i++)
        if (heads[i] == head && lengths[i] == verb.len &&
            (verb.len <= HEAD || memcmp(verb.data + HEAD, rows[i].name + HEAD, verb.len - HEAD) == 0))
            return &rows[i];
    return NULL;
}
