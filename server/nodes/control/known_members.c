#include "server/nodes/control/known_members.h"

#include <inttypes.h>
#include <stdio.h>

#include <xxhash.h>

#include "cluster/cluster.h"

uint64_t known_members(const struct routes *r)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < r->view->member_count; i++) {
        const struct view_member *m = &r->view->members[i]; /* the members are in the order of their ids */

        if (m->state != VIEW_FAILED)
            hash = XXH3_64bits_withSeed(&m->id, sizeof m->id, hash);
    }
    return hash;
}

/* A recipient that has no lease yet sees no holder. */
bool known_members_may_lack_donor(const struct routes *r)
{
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->source[g] == SOURCE_AWAITED || r->view->holder[g] == NOBODY)
            return true;
    }
    return false;
}

void known_members_text(uint64_t members, char text[KNOWN_MEMBERS_TEXT])
{
    snprintf(text, KNOWN_MEMBERS_TEXT, "+%016" PRIx64 "\r\n", members);
}
