#include "server/herd/advice.h"

#include <stdio.h>

#include "server/base/log.h"
#include "server/herd/herd_inside.h"

/* Writes a pattern for all keys of the same kind. '?' stands for each byte that has a meaning in a pattern,
 * in herd-protect, in a shell or in INFO. */
static void write_glob(char glob[ADVICE_GLOB_MAX], struct slice key)
{
    size_t prefix = prefix_length(key), len = prefix > 0 ? prefix : key.len;
    bool cut = len > ADVICE_GLOB_MAX - 2;

    if (cut)
        len = ADVICE_GLOB_MAX - 2;
    for (size_t i = 0; i < len; i++) {
        uint8_t c = key.data[i];

        glob[i] = c <= ' ' || c > '~' || strchr("*?[]\\'\";,=", c) != NULL ? '?' : (char)c;
    }
    if (prefix > 0 || cut)
        glob[len] = '*';
}

void advice_note(struct advice *a, struct slice key, struct advice_cause cause)
{
    char glob[ADVICE_GLOB_MAX] = {0};
    unsigned i = 0;

    write_glob(glob, key);
    LOCKED(&a->lock);
    while (i < a->len && (a->kinds[i].cause.reason != cause.reason || strcmp(a->kinds[i].glob, glob) != 0))
        i++;
    if (i < ADVICE_KINDS) {
        memcpy(a->kinds[i].glob, glob, sizeof glob);
        a->kinds[i].cause = cause;
        a->kinds[i].values++;
        a->kinds[i].is_key = prefix_length(key) == 0;
        a->len += i == a->len;
    }
}

const char *advice_text(const struct advice_kind *kind, char text[ADVICE_TEXT_MAX])
{
    const char *glob = kind->glob;
    unsigned long long n = kind->values;
    struct advice_cause c = kind->cause;

    if (c.reason == ADVICE_OLD_VALUES)
        snprintf(text, ADVICE_TEXT_MAX,
                 "values of %s that were loaded before a delete and stored after it: %llu. If these are "
                 "copies: corral protect '%s'",
                 glob, n, glob);
    else if (c.reason == ADVICE_SLOW)
        snprintf(text, ADVICE_TEXT_MAX,
                 "loads of %s take %.1f s, and readers may wait %.1f s. Herds that reached the database: "
                 "%llu. If these are copies, and your clients' timeout allows it: herd-protect '%s park %u'",
                 glob, c.took_ms / 1000.0, c.patience_ms / 1000.0, n, glob, (c.took_ms / 1000 + 1) * 2000);
    else if (c.reason == ADVICE_CONNECTIONS)
        snprintf(text, ADVICE_TEXT_MAX,
                 "readers of %s cannot wait, because they share one connection or a small pool. Herds that "
                 "reached the database: %llu. Use more connections, or if these are copies that expire: "
                 "herd-protect '%s grace 10000'",
                 glob, n, glob);
    else
        snprintf(text, ADVICE_TEXT_MAX,
                 "readers of %s no longer wait, because they have often waited in vain. Herds that reached "
                 "the database: %llu. If these are copies: corral protect '%s'",
                 glob, n, glob);
    return text;
}

/* Returns true if the operator has followed the advice. */
static bool is_followed(const struct herd_rule *rule, struct advice_cause c)
{
    if (rule == NULL || (c.reason != ADVICE_SLOW && c.reason != ADVICE_CONNECTIONS))
        return rule != NULL;
    return rule->grace_ms > 0 || (c.reason == ADVICE_SLOW && rule->park_ms != RULES_PARK_DEFAULT_MS &&
                                  fetching_fits(c.took_ms, rule->park_ms));
}

bool advice_get(struct server *server, unsigned i, struct advice_kind *kind)
{
    struct advice *a = &server->herd->advice;
    const struct herd_rules *rules = herd_rules_now(server);
    bool there;

    pthread_mutex_lock(&a->lock);
    if ((there = i < a->len))
        *kind = a->kinds[i];
    pthread_mutex_unlock(&a->lock);
    if (there && rules != NULL && is_followed(rules_find(rules, slice_of(kind->glob)), kind->cause))
        kind->values = 0;
    return there;
}

void advice_reset(struct advice *a)
{
    LOCKED(&a->lock);

    for (unsigned i = 0; i < a->len; i++)
        a->kinds[i].values = 0;
}

void advice_log(struct advice *a)
{
    for (unsigned i = 0; i < ADVICE_KINDS; i++) {
        struct advice_kind kind;
        char text[ADVICE_TEXT_MAX];

        pthread_mutex_lock(&a->lock);
        kind = a->kinds[i];
        a->kinds[i].logged = kind.values > 0;
        pthread_mutex_unlock(&a->lock);
        if (kind.values > 0 && !kind.logged)
            log_event(LOG_LEVEL_NOTICE, "herd_advice", "%s", advice_text(&kind, text));
    }
}
