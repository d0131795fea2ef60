#include "server/tool/survey/holdings.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/check.h"
#include "server/options/keep_words.h"

/* Returns "" if there is no option with this name. */
static const char *option(const redisReply *options, const char *name)
{
    for (size_t i = 0; i + 1 < options->elements; i += 2) {
        if (strcmp(options->element[i]->str, name) == 0)
            return options->element[i + 1]->str;
    }
    return "";
}

static bool has_field(const redisReply *info, const char *name)
{
    char value[VALUE_MAX];

    field(info, name, value);
    return value[0] != '\0';
}

/* A node also reports noeviction if the option keep names database 0. */
static bool evicts_nothing(const redisReply *info, const char *keep)
{
    char policy[VALUE_MAX];
    struct slice words = slice_of(keep), word;
    unsigned db;
    size_t len;

    while (keep_word_next(&words, &word)) {
        enum keep_word kind = keep_word_read(word, &db, &len);

        if ((kind == KEEP_DATABASE && db == 0) || (kind == KEEP_PREFIX && len == 0))
            return false;
    }
    field(info, "maxmemory_policy", policy);
    return strcmp(policy, "noeviction") == 0;
}

static void read_unevictable(struct holding *h, const redisReply *info, const char *keep)
{
    double keys = keys_held(info, "keys="), part = evicts_nothing(info, keep);
    char policy[VALUE_MAX];

    h->kept = part == 0 ? figure(info, "kept_bytes") : 0; /* with noeviction, keep-memory does not apply */
    h->kept_max = figure(info, "kept_bytes_max");
    field(info, "maxmemory_policy", policy);
    if (strncmp(policy, "volatile-", strlen("volatile-")) == 0 && keys > 0)
        part = 1 - keys_held(info, "expires=") / keys;
    h->unevictable = fmax(figure(info, "kept_bytes"), h->live * part);
    h->unevictable_keys = fmax(figure(info, "kept_keys"), round(keys * part));
}

static struct holding holding_read(const struct listed_member *member, const redisReply *info,
                                   const redisReply *options)
{
    struct holding h = {.member = member,
                        .known = true,
                        .live = figure(info, "store_live"),
                        .capacity = figure(info, "store_capacity"),
                        .in_cluster = info_has_cluster(info),
                        .has_copies = has_field(info, "cluster_standby_percent"),
                        .misses_members = figure(info, "cluster_members_dead") > 0,
                        .lost = figure(info, "cluster_handover_lost") + figure(info, "cluster_joined_lost"),
                        .emptied = figure(info, "cluster_takeovers") + figure(info, "cluster_gifts_lost"),
                        .drain_extends = figure(info, "cluster_drain_extends") == 1,
                        .expired = figure(info, "expired_keys")};
    char run_id[VALUE_MAX];

    field(info, "run_id", run_id);
    snprintf(h.run_id, sizeof h.run_id, "%.*s", ID_LEN, run_id);
    h.pulls_given_up =
        has_field(info, "cluster_pulls_given_up") ? figure(info, "cluster_pulls_given_up") : -1;
    h.unpacked = h.live > 0 ? 1 + figure(info, "packed_saved_bytes") / h.live : 1;
    h.has_options = options != NULL && options->type == REDIS_REPLY_ARRAY;
    read_unevictable(&h, info, h.has_options ? option(options, "keep") : "");
    h.appends = figure(info, "aof_enabled") == 1 && figure(info, "kept_keys") >= h.unevictable_keys;
    if (h.has_options) {
        h.handover_rate = strtod(option(options, "cluster-handover-rate"), NULL);
        h.drain_timeout_s = strtod(option(options, "cluster-drain-timeout"), NULL);
        h.saves = option(options, "save-file")[0] != '\0' &&
                  !(h.in_cluster && strcmp(option(options, "consistency"), "available") == 0);
    }
    return h;
}

static struct holding ask_member(const struct listed_member *m, const char *password)
{
    struct node node = member_node(m, password);
    redisReply *info = NULL, *options = NULL;
    struct holding h = {.member = m};

    if (strstr(m->flags, "fail") == NULL && try_link(&node)) {
        info = redisCommand(node.link, "INFO everything");
        options = redisCommand(node.link, "CONFIG GET cluster-* save-file keep consistency");
    }
    if (info != NULL && info->type != REDIS_REPLY_ERROR)
        h = holding_read(m, info, options);
    freeReplyObject(info);
    freeReplyObject(options);
    redisFree(node.link);
    return h;
}

struct holdings holdings_ask(const struct listed_members *members, const char *password)
{
    struct holdings holdings = {calloc(members->len, sizeof *holdings.all), members->len};

    if (holdings.all == NULL) {
        fprintf(stderr, "corral: out of memory\n");
        exit(1);
    }
    for (size_t i = 0; i < members->len; i++)
        holdings.all[i] = ask_member(&members->all[i], password);
    return holdings;
}

const struct holding *holding_of(const struct holdings *holdings, const struct listed_member *member)
{
    for (size_t i = 0; i < holdings->len; i++) {
        if (holdings->all[i].member == member)
            return &holdings->all[i];
    }
    CHECK_UNREACHABLE();
}
