#include "server/nodes/control/state_voters.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "server/nodes/control/state_file.h"

static const char *const sets[] = {"", "now", "old", "both"};

/* ---- writing ---- */

static size_t print_voters(const struct voters_record *r, char *text, size_t room)
{
    size_t len = 0;

    for (unsigned i = 0; i < r->count; i++) {
        char id[NODE_ID_TEXT + 1] = "", at[ADDRESS_TEXT_MAX] = "-";

        node_id_to_text(&r->voter[i].id, id);
        if (r->voter[i].at.port != 0)
            address_print(&r->voter[i].at, at);
        len += (size_t)snprintf(text + len, room - len, "voter %s %s %s\n", sets[r->voter[i].sets], id, at);
    }
    return len;
}

static size_t print_seed_voters(const struct seed_voters *seeds, char *text, size_t room)
{
    static const struct node_id unknown;
    size_t len = 0;

    for (unsigned s = 0; s < VOTER_SET_MAX; s++) {
        char id[NODE_ID_TEXT + 1] = "";

        node_id_to_text(&seeds->voter[s], id);
        if (!node_id_equals(&seeds->voter[s], &unknown))
            len += (size_t)snprintf(text + len, room - len, "seed-voter %" PRIu64 " %u %s\n", seeds->list, s,
                                    id);
    }
    return len;
}

size_t state_print_voters(const struct voters_memory *m, char text[STATE_VOTERS_BYTES])
{
    const size_t room = STATE_VOTERS_BYTES;
    size_t len;

    if (m->list == 0)
        return 0;
    len = (size_t)snprintf(text, room, "record %" PRIu64 " %" PRIu64 "\n", m->record.number, m->list);
    if (m->record.number > 0)
        len += print_voters(&m->record, text + len, room - len);
    if (m->history != 0)
        len += (size_t)snprintf(text + len, room - len, "history %" PRIu64 "\n", m->history);
    if (m->choice.promised.round > 0)
        len += (size_t)snprintf(text + len, room - len, "promised %" PRIu64 " %" PRIu64 "\n",
                                m->choice.promised.round, m->choice.promised.leader);
    if (m->choice.accepted.round > 0) {
        len +=
            (size_t)snprintf(text + len, room - len, "accepted %" PRIu64 " %" PRIu64 "\nnext %" PRIu64 "\n",
                             m->choice.accepted.round, m->choice.accepted.leader, m->choice.next.number);
        len += print_voters(&m->choice.next, text + len, room - len);
    }
    return len + print_seed_voters(&m->seeds, text + len, room - len);
}

/* ---- reading ---- */

static bool read_voter(const char *value, struct voters_record *r)
{
    char set[8], id[NODE_ID_TEXT + 1], at[ADDRESS_TEXT_MAX];
    struct voter *v = &r->voter[r->count];

    if (r->count == VOTERS_MAX || sscanf(value, "%7s %40s %55s", set, id, at) != 3 ||
        !node_id_from_text(slice_of(id), &v->id) || (strcmp(at, "-") != 0 && !address_parse(at, &v->at)))
        return false;
    for (v->sets = VOTER_NOW | VOTER_OLD; v->sets > 0 && strcmp(set, sets[v->sets]) != 0;)
        v->sets--;
    r->count++;
    return v->sets > 0;
}

static bool read_seed_voter(const char *value, struct seed_voters *seeds)
{
    char id[NODE_ID_TEXT + 1];
    unsigned s;

    return sscanf(value, "%" SCNu64 " %u %40s", &seeds->list, &s, id) == 3 && s < VOTER_SET_MAX &&
           node_id_from_text(slice_of(id), &seeds->voter[s]);
}

bool state_read_voters(const char *word, const char *value, struct voters_memory *m)
{
    struct choice *c = &m->choice;

    if (strcmp(word, "record") == 0)
        return sscanf(value, "%" SCNu64 " %" SCNu64, &m->record.number, &m->list) == 2;
    if (strcmp(word, "history") == 0)
        return sscanf(value, "%" SCNu64, &m->history) == 1;
    if (strcmp(word, "promised") == 0)
        return sscanf(value, "%" SCNu64 " %" SCNu64, &c->promised.round, &c->promised.leader) == 2;
    if (strcmp(word, "accepted") == 0)
        return sscanf(value, "%" SCNu64 " %" SCNu64, &c->accepted.round, &c->accepted.leader) == 2;
    if (strcmp(word, "next") == 0)
        return sscanf(value, "%" SCNu64, &c->next.number) == 1;
    if (strcmp(word, "seed-voter") == 0)
        return read_seed_voter(value, &m->seeds);
    if (strcmp(word, "voter") == 0)
        return read_voter(value, c->next.number > 0 ? &c->next : &m->record);
    return true;
}

bool state_voters_fit(const struct voters_memory *m)
{
    return voters_are_valid(&m->record) && voters_are_valid(&m->choice.next) &&
           (m->choice.accepted.round > 0) == (m->choice.next.number > 0);
}
