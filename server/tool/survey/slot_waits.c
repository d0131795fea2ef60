#include "server/tool/survey/slot_waits.h"

#include <inttypes.h>

#include "server/base/escape.h"
#include "server/nodes/control/unserved.h"
#include "server/tool/survey/node_texts.h"

static bool read_wait(const redisReply *node, enum wait_reason reason, struct unserved_slots *slots)
{
    char value[VALUE_MAX];

    return node_text_word(node->str, unserved_reason_name(reason), value) &&
           sscanf(value, "%5u,%18" SCNd64, &slots->count, &slots->left_us) == 2;
}

static void print_longest(FILE *to, const redisReply *nodes, enum wait_reason reason)
{
    char address[VALUE_MAX], text[UNSERVED_TEXT_MAX];
    struct unserved_slots longest = {0}, slots;
    unsigned waiting = 0;

    for (size_t i = 1; i < nodes->elements; i++) {
        if (!read_wait(nodes->element[i], reason, &slots))
            continue;
        if (waiting++ == 0 || slots.left_us > longest.left_us) {
            longest = slots;
            (void)node_text_word(nodes->element[i]->str, "address", address);
        }
    }
    if (waiting == 0)
        return;
    fprintf(to, "unserved  at %s", LOG_STRING(address));
    if (waiting > 1)
        fprintf(to, " (one of %u such nodes)", waiting);
    fprintf(to, ", %s\n", unserved_describe(reason, &longest, text));
}

void slot_waits_print(FILE *to, const redisReply *nodes)
{
    bool is_own[WAIT_REASONS], has_unserved = false;
    struct unserved_slots slots;

    if (nodes == NULL || nodes->elements == 0)
        return;
    for (unsigned reason = 0; reason < WAIT_REASONS; reason++) {
        is_own[reason] = read_wait(nodes->element[0], reason, &slots);
        has_unserved |= is_own[reason];
    }
    /* If the first node waits for a next holder, the same reason there concerns other slots. */
    for (unsigned reason = 0; has_unserved && reason < WAIT_REASONS; reason++)
        if (reason != WAIT_NEXT_HOLDER && (!is_own[reason] || is_own[WAIT_NEXT_HOLDER]))
            print_longest(to, nodes, reason);
}
