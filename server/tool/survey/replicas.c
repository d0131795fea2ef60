#include "server/tool/survey/replicas.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/core/protection.h"
#include "server/tool/survey/node_texts.h"

enum { LOOK_US = 50 * 1000 };

/* ---- corral status ---- */

/* What the nodes say in their reply to NODES. */
struct survey {
    unsigned answering, unprotected;
    /* The node that has been unprotected for the longest time. */
    char address[VALUE_MAX];
    enum protection_gap gap;
    long ms;
};

static void add_node(struct survey *s, const char *text)
{
    char word[VALUE_MAX], ms[VALUE_MAX];

    if (!node_text_word(text, "unprotected", word) || !node_text_word(text, "unprotected_ms", ms))
        return;
    s->answering++;
    if (protection_gap_of(word) == GAP_NONE || (s->unprotected++ > 0 && strtol(ms, NULL, 10) <= s->ms))
        return;
    s->gap = protection_gap_of(word);
    s->ms = strtol(ms, NULL, 10);
    (void)node_text_word(text, "address", s->address);
}

static void show_survey(const struct survey *s, const redisReply *info)
{
    unsigned nodes =
        (unsigned)(figure(info, "cluster_members_alive") + figure(info, "cluster_members_suspect"));

    if (s->unprotected > 0) {
        printf("replicas  a crash of %s would lose kept keys, because %s (for %ld s)\n",
               LOG_STRING(s->address), protection_sentence(s->gap), s->ms / 1000);
        if (s->unprotected > 1)
            printf("          %u of %u nodes have no valid replica\n", s->unprotected, nodes);
    } else if (s->answering < nodes) {
        printf("replicas  not known, because only %u of %u nodes answer\n", s->answering, nodes);
    } else {
        printf("replicas  the kept keys would survive the crash of any one node\n");
    }
}

static bool copies_only_kept(struct node *node)
{
    redisReply *option = ask_openly(node, 3, (const char *[]){"CONFIG", "GET", "standby"});
    bool does = option->type == REDIS_REPLY_ARRAY && option->elements == 2 &&
                option->element[1]->type == REDIS_REPLY_STRING &&
                strcmp(option->element[1]->str, "kept") == 0;

    freeReplyObject(option);
    return does;
}

void replicas_show(struct node *node, const redisReply *info, const redisReply *nodes)
{
    char share[VALUE_MAX], own[VALUE_MAX];
    struct survey s = {0};

    field(info, "cluster_standby_percent", share);
    if (share[0] == '\0')
        return;
    field(info, "kept_protected", own);
    for (size_t i = 0; nodes != NULL && i < nodes->elements; i++)
        add_node(&s, nodes->element[i]->str);
    if (s.answering > 0)
        show_survey(&s, info);
    else if (nodes == NULL && own[0] != '\0')
        printf("replicas  this node has %s valid replica. The others could not all be asked\n",
               strcmp(own, "yes") == 0 ? "a" : "no");
    if (own[0] != '\0' && copies_only_kept(node))
        return;
    if (figure(info, "cluster_members_suspect") > 0)
        printf("copies    not known while a node is suspected\n");
    else
        printf("copies    %s %% of the keys of this node have a second copy\n", share);
}

/* ---- corral restart ---- */

struct finding {
    enum protection_gap gap;
    unsigned max_wait_s;
    bool has_kept_keys;
};

/* A node that does not answer counts as one without standby. The other nodes report
 * it if it matters. */
static struct finding ask_member(const struct listed_member *m, const char *password)
{
    struct node node = member_node(m, password);
    struct finding f = {.gap = GAP_OFF};
    redisReply *info = NULL;
    char word[VALUE_MAX] = "";

    if (strstr(m->flags, "fail") == NULL && try_link(&node))
        info = redisCommand(node.link, "INFO everything");
    if (info != NULL && info->type != REDIS_REPLY_ERROR)
        field(info, "kept_unprotected_reason", word);
    if (word[0] != '\0') {
        f.gap = protection_gap_of(word);
        f.max_wait_s = protection_max_wait_s(f.gap, (unsigned)figure(info, "cluster_members_alive"),
                                             (unsigned)figure(info, "cluster_seats"));
        f.has_kept_keys = figure(info, "kept_keys") > 0;
    }
    freeReplyObject(info);
    redisFree(node.link);
    return f;
}

static void say_gap(const struct listed_member *m, struct finding f, unsigned *said)
{
    if (f.gap == GAP_NONE || f.gap == GAP_OFF || !f.has_kept_keys || (*said & 1u << f.gap))
        return;
    *said |= 1u << f.gap;
    fprintf(stderr, "corral: a crash of %s would lose kept keys, because %s. A restart does not lose them\n",
            m->label, protection_sentence(f.gap));
}

bool replicas_await(const struct listed_members *members, const char *password, long timeout_s,
                    unsigned *said)
{
    int64_t began_ms = clock_ticks_ms();

    for (size_t i = 0; i < members->len; i++) {
        const struct listed_member *m = &members->all[i];
        struct finding f;

        for (;; usleep(LOOK_US)) {
            int64_t waited_s = (clock_ticks_ms() - began_ms) / 1000;

            f = ask_member(m, password);
            if (waited_s >= timeout_s || (f.gap != GAP_COPYING && waited_s >= f.max_wait_s))
                break;
        }
        if (f.gap == GAP_COPYING) {
            fprintf(stderr, "corral: %s has not copied its kept keys to its standby within %ld s\n", m->label,
                    timeout_s);
            return false;
        }
        say_gap(m, f, said);
    }
    return true;
}
