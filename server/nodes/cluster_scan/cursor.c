#include "server/nodes/cluster_scan/cursor.h"

#include "server/base/check.h"
#include "server/nodes/cluster_scan/scan_questions.h"

enum { SIZE_AT = POSITION_BITS, DONORS_AT = SIZE_AT + 7, PASS_AT = DONORS_AT + 1, TOKEN_AT = PASS_AT + 3 };
enum { SIZE_CODES = 1 << (DONORS_AT - SIZE_AT) };

static_assert((uint64_t)CURSOR_TOKEN_END << TOKEN_AT == UINT64_C(1) << 53, "a double holds each cursor");

/* A floating-point number with a mantissa of two bits. */
static uint64_t size_of(uint64_t code)
{
    return (4 + code % 4) << code / 4;
}

uint64_t cursor_pack(const struct cursor *c)
{
    uint64_t code = 0;

    CHECK(c->token >= CURSOR_TOKEN_MIN && c->token < CURSOR_TOKEN_END);
    CHECK(c->pass < CURSOR_PASSES && c->position < POSITION_END);
    while (code < SIZE_CODES - 1 && size_of(code) < c->size)
        code++;
    return (uint64_t)c->token << TOKEN_AT | (uint64_t)c->pass << PASS_AT |
           (uint64_t)c->is_at_donors << DONORS_AT | code << SIZE_AT | c->position;
}

bool cursor_unpack(uint64_t number, struct cursor *c)
{
    if (number >> TOKEN_AT < CURSOR_TOKEN_MIN || number >> TOKEN_AT >= CURSOR_TOKEN_END)
        return false;
    *c = (struct cursor){.token = (uint32_t)(number >> TOKEN_AT),
                         .pass = (number >> PASS_AT) % CURSOR_PASSES,
                         .is_at_donors = number >> DONORS_AT & 1,
                         .size = size_of((number >> SIZE_AT) % SIZE_CODES),
                         .position = number % POSITION_END};
    return true;
}
