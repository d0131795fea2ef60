#include "server/nodes/control/flush_receipt.h"

enum { HEAD = 1 + 16 }; /* the plus sign and the members */

static unsigned letters(const struct routes *r)
{
    return (r->view->rules.granules + 3) / 4;
}

void flush_receipt_write(const struct routes *r, char text[FLUSH_RECEIPT_TEXT])
{
    known_members_text(known_members(r), text);
    memset(text + HEAD, '@', letters(r));
    for (unsigned g = 0; g < r->view->rules.granules; g++)
        text[HEAD + g / 4] |= (char)((r->holders[g] == ROUTE_HERE) << g % 4);
    memcpy(text + HEAD + letters(r), "\r\n", sizeof "\r\n");
}

bool flush_receipt_is_valid(const struct routes *r, struct slice reply)
{
    return reply.len == HEAD + letters(r) + 2 && reply.data[0] == '+';
}

bool flush_receipt_agrees(const struct routes *r, struct slice receipt)
{
    char members[KNOWN_MEMBERS_TEXT];

    known_members_text(known_members(r), members);
    return memcmp(receipt.data, members, HEAD) == 0;
}

bool flush_receipt_has(struct slice receipt, unsigned granule)
{
    return receipt.data[HEAD + granule / 4] >> granule % 4 & 1;
}
