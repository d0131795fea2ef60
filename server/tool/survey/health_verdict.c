#include "server/tool/survey/health_verdict.h"

#include <string.h>

#include "server/core/protection.h"
#include "server/tool/import/must.h"
#include "server/tool/survey/node_texts.h"

/* Returns true if the line of some voter contains this text, for example the id of a node. */
static bool has_voter(const redisReply *info, const char *text)
{
    char voter[VALUE_MAX];

    for (unsigned i = 0; nth_field(info, "cluster_seat", i, voter); i++) {
        if (strstr(voter, text) != NULL)
            return true;
    }
    return false;
}

/* The line of a voter that has stopped has no id, but still its address. */
static bool is_voter(const redisReply *info, const struct absent_member *m)
{
    char without_id[sizeof "node=-,addr=," + sizeof m->cluster_address];

    snprintf(without_id, sizeof without_id, "node=-,addr=%s,", m->cluster_address);
    return has_voter(info, m->id) || has_voter(info, without_id);
}

/* A voter that has just stopped counts as answering until its last answer is too old. */
bool health_lacks_voter(const redisReply *info)
{
    struct absent_member m;

    for (unsigned i = 0; absent_member_read(info, NULL, i, &m); i++) {
        if (is_voter(info, &m))
            return true;
    }
    return has_voter(info, ",state=absent");
}

bool health_lacks_node(const redisReply *info)
{
    return figure(info, "cluster_members_dead") + figure(info, "cluster_members_suspect") > 0 ||
           health_lacks_voter(info);
}

void health_print_absent(FILE *out, const redisReply *info, const redisReply *names)
{
    struct absent_member m;
    unsigned down = 0;

    for (unsigned i = 0; absent_member_read(info, names, i, &m); i++) {
        if (strcmp(m.state, "left") != 0 || is_voter(info, &m))
            fprintf(out, "%s%s", down++ > 0 ? ", " : "", m.label);
    }
    fprintf(out, "%s down", down == 0 ? "a voter is" : down == 1 ? " is" : " are");
}

static bool has_unserved_slots(const redisReply *info)
{
    char state[VALUE_MAX];

    field(info, "cluster_state", state);
    return strcmp(state, "fail") == 0;
}

bool health_is_down(const redisReply *info)
{
    char down[VALUE_MAX];

    field(info, "cluster_down", down); /* it is missing until the node has routes */
    return down[0] != '\0' ? strcmp(down, "1") == 0 : has_unserved_slots(info);
}

/* Prints the first reason why kept keys are lost or in danger. Returns false if there is none. */
static bool print_risk(FILE *out, const struct status_replies *r)
{
    static const char *const faults[][2] = {{"kept_loss_advice0", ""},
                                            {"aof_last_write_error", "writes of kept keys are refused: "},
                                            {"cluster_disk_advice", ""},
                                            {"backup_advice", ""}};
    char text[VALUE_MAX], address[VALUE_MAX];

    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        field(r->info, faults[i][0], text);
        if (text[0] != '\0') {
            fprintf(out, "%s%s", faults[i][1], text);
            return true;
        }
    }
    for (size_t i = 0; r->nodes != NULL && i < r->nodes->elements; i++) {
        const char *node = r->nodes->element[i]->str;

        if (node_text_word(node, "unprotected", text) && protection_gap_of(text) != GAP_NONE &&
            node_text_number(node, "kept") > 0 && node_text_word(node, "address", address)) {
            fprintf(out, "a crash of %s would lose kept keys, because %s", address,
                    protection_sentence(protection_gap_of(text)));
            return true;
        }
    }
    return false;
}

static enum health_state print_reason(FILE *out, const struct status_replies *r)
{
    if (has_unserved_slots(r->info))
        fprintf(out, "%s%s",
                health_is_down(r->info) ? "no keys are served through this node" : "some keys are not served",
                health_lacks_node(r->info) ? "; " : "");
    if (health_lacks_node(r->info))
        health_print_absent(out, r->info, r->names);
    if (health_is_down(r->info))
        return HEALTH_DOWN;
    if (has_unserved_slots(r->info) || health_lacks_node(r->info) || print_risk(out, r))
        return HEALTH_DEGRADED;
    fputs("all keys are served", out);
    return HEALTH_OK;
}

struct health_verdict health_judge(const struct status_replies *r)
{
    struct health_verdict verdict = {0};
    FILE *out = must_have(fmemopen(verdict.reason, sizeof verdict.reason - 1, "w"));

    verdict.state = print_reason(out, r);
    fclose(out);
    return verdict;
}
