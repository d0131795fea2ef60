#include "server/tool/import/known.h"

#include <stdlib.h>
#include <xxhash.h>

#include "server/base/check.h"
#include "server/tool/import/must.h"

enum { ROWS_FIRST = 1 << 12 };

/* A hash table with open addressing: a key is in the first free row at or after its position. The id of a
 * free row is 0. */
struct known {
    struct known_key *rows;
    size_t rows_len, used;
};

struct known *known_new(void)
{
    struct known *known = must_have(calloc(1, sizeof *known));

    known->rows_len = ROWS_FIRST;
    known->rows = must_have(calloc(known->rows_len, sizeof *known->rows));
    return known;
}

static void forget(struct known_key *row)
{
    for (unsigned side = 0; side < KNOWN_SIDES; side++)
        summary_free(&row->was[side]);
}

void known_free(struct known **known)
{
    if (*known == NULL)
        return;
    for (size_t i = 0; i < (*known)->rows_len; i++)
        forget(&(*known)->rows[i]);
    free((*known)->rows);
    free(*known);
    *known = NULL;
}

/* Returns the row of the key, or the free row where it belongs. */
static struct known_key *find(const struct known *known, uint64_t id)
{
    size_t at = (size_t)((unsigned __int128)id * known->rows_len >> 64);

    while (known->rows[at].id != 0 && known->rows[at].id != id)
        at = at + 1 < known->rows_len ? at + 1 : 0;
    return &known->rows[at];
}

static bool is_needed(const struct known_key *row, struct summary_now now)
{
    bool needed = row->parted || row->unsure || row->orphan || row->refused;

    for (unsigned side = 0; side < KNOWN_SIDES; side++) {
        const struct known_events *at = &row->at[side];

        needed |= at->own_restores > 0 || at->own_expires > 0 || at->written ||
                  (!at->evicted && !summary_is_over(&row->was[side], now));
    }
    return needed;
}

/* Keys that are gone make room, so the size depends only on the number of existing keys. */
void known_reserve(struct known *known, size_t keys, struct summary_now now)
{
    struct known_key *old = known->rows;
    size_t len = known->rows_len, left = 0;

    if (known->used + keys <= len / 5 * 4)
        return;
    for (size_t i = 0; i < len; i++)
        left += is_needed(&old[i], now);
    while ((left + keys) * 5 > known->rows_len * 3)
        known->rows_len += known->rows_len / 2;
    known->rows = must_have(calloc(known->rows_len, sizeof *known->rows));
    known->used = left;
    for (size_t i = 0; i < len; i++) {
        if (is_needed(&old[i], now))
            *find(known, old[i].id) = old[i];
        else
            forget(&old[i]);
    }
    free(old);
}

struct known_key *known_key(struct known *known, int db, struct slice name)
{
    uint64_t hash = XXH3_64bits_withSeed(name.data, name.len, (uint64_t)db), id = hash + (hash == 0);
    struct known_key *row = find(known, id);

    known->used += row->id == 0;
    CHECK(known->used < known->rows_len);
    row->id = id;
    return row;
}

void known_expect_nothing(struct known *known, enum known_side side)
{
    for (size_t i = 0; i < known->rows_len; i++)
        known->rows[i].at[side].own_restores = known->rows[i].at[side].own_expires = 0;
}

void known_lose_all(struct known *known)
{
    for (size_t i = 0; i < known->rows_len; i++)
        known->rows[i].lost = known->rows[i].id != 0;
}
