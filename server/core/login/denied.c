#include "server/core/login/denied.h"

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/state.h"

static void count(struct exec *x, enum denial_reason reason)
{
    switch (reason) {
    case DENIED_COMMAND: counter_add(x->counters, acl_access_denied_cmd, 1); return;
    case DENIED_DATABASE:
    case DENIED_KEY: counter_add(x->counters, acl_access_denied_key, 1); return;
    case DENIED_CHANNEL: counter_add(x->counters, acl_access_denied_channel, 1); return;
    case DENIED_AUTH: counter_add(x->counters, auth_failures, 1); return;
    }
}

static enum denial_context context_of(const struct exec *x)
{
    if (x->scripted)
        return DENIED_IN_SCRIPT;
    return x->session->modes & SESSION_MULTI ? DENIED_IN_MULTI : DENIED_TOPLEVEL;
}

void denied(struct exec *x, enum denial_reason reason, struct slice object, struct slice user)
{
    static const char *const whats[] = {[DENIED_COMMAND] = "command",
                                        [DENIED_KEY] = "key",
                                        [DENIED_CHANNEL] = "channel",
                                        [DENIED_DATABASE] = "database"};
    char client[SESSION_LINE_MAX], name[SESSION_TEXT_MAX + 1];
    struct denial denial = {
        .reason = reason, .context = context_of(x), .object = object, .user = name, .client = client};
    size_t len = session_line(x->session, x->steady, client, sizeof client);

    client[len > 0 ? len - 1 : 0] = '\0'; /* remove the "\n" at the end */
    snprintf(name, sizeof name, "%.*s", (int)(user.len < SESSION_TEXT_MAX ? user.len : SESSION_TEXT_MAX),
             user.len > 0 ? (const char *)user.data : "");
    count(x, reason);
    denials_add(x->server->denials, &denial, x->now.ms, (unsigned)option_live(x->options, acllog_max_len));
    if (reason != DENIED_AUTH && x->session->dialect == DIALECT_MEMCACHE)
        refused_clients_note(x->server, REFUSED_NO_RIGHT, x->session->address, x->steady);
    if (reason != DENIED_AUTH && worker_may_log(x->worker))
        log_event(LOG_LEVEL_NOTICE, "access_denied", "addr=%s user=\"%s\" %s=\"%s\"", x->session->address,
                  LOG_TEXT(user), whats[reason], LOG_TEXT(object));
}
