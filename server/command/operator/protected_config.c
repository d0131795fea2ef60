#include "server/command/operator/protected_config.h"

#include "server/base/check.h"
#include "server/base/process/secret_file.h"
#include "server/core/state.h"
#include "server/origin/origin_rules.h"

enum { NOBODY, ANYBODY, LOCALS }; /* in the same order as the values of the option */

static bool is_among(const struct origin_rule *rule, const struct origin_rules *rules)
{
    for (unsigned i = 0; rules != NULL && i < rules->len; i++) {
        if (origin_rule_equals(rule, &rules->rules[i]))
            return true;
    }
    return false;
}

/* Returns true if the new value contains a rule with a Unix socket that the old value does not contain. A
 * text that is not valid contains no rules. */
static bool adds_socket(const char *now, const char *value)
{
    char ignored[OPTION_ERROR_MAX];
    struct origin_rules *before = origin_rules_new(now, ignored, sizeof ignored);
    struct origin_rules *after = origin_rules_new(value, ignored, sizeof ignored);
    bool adds = false;

    for (unsigned i = 0; after != NULL && i < after->len; i++)
        adds |= after->rules[i].path != NULL && !is_among(&after->rules[i], before);
    origin_rules_free(&before);
    origin_rules_free(&after);
    return adds;
}

static const char *refusal_for_locals(struct exec *x, const char *name, const char *value)
{
    char now[OPTION_VALUE_MAX];

    pthread_mutex_lock(&x->server->options_lock);
    CHECK(options_get(x->options, name, now));
    pthread_mutex_unlock(&x->server->options_lock);
    if (strcmp(name, "origin") == 0 && adds_socket(now, value))
        return "enable-protected-configs is 'local': a unix:// origin can be set in the configuration file, "
               "or by "
               "the node's unixsocket as root or the node's own user";
    if (strcmp(name, "dbfilename") == 0 && strcmp(value, now) != 0)
        return "enable-protected-configs is 'local': use a name without '/' that does not begin with '.', or "
               "set it in the configuration file, or by the node's unixsocket as root or the node's own user";
    if (strcmp(name, "origin") != 0 && value[0] != '\0' && strcmp(value, now) != 0 &&
        !secret_file_is_public(value))
        return "the file cannot be opened for this client, as enable-protected-configs is 'local' and not "
               "every user may read it: name it in the configuration file, or by the node's unixsocket as "
               "root or the node's own user";
    return NULL;
}

/* Such a backup stays in `dir`, and replaces only another backup. A hidden file could be one that a shell
 * runs, if the node was started in a home folder. */
static bool is_plain_backup_name(const char *name, const char *value)
{
    return strcmp(name, "dbfilename") == 0 && value[0] != '.' && strchr(value, '/') == NULL;
}

const char *protected_config_refusal(struct exec *x, const char *name, const char *value)
{
    int who = x->options->enable_protected_configs;

    if (!options_is_guarded(name) || who == ANYBODY || is_plain_backup_name(name, value))
        return NULL;
    if (who == NOBODY)
        return "can't set protected config: enable-protected-configs is 'no', so only the configuration file "
               "can";
    if (x->session->standing == STANDING_REMOTE)
        return "can't set protected config: enable-protected-configs is 'local', and this client is on "
               "another "
               "machine";
    return x->session->standing == STANDING_OWNER ? NULL : refusal_for_locals(x, name, value);
}
