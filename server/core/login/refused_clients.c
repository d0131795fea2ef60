#include "server/core/login/refused_clients.h"

#include <stdio.h>

#include "server/base/log.h"
#include "server/core/state.h"

enum { LOG_MS = 60 * 1000, RECENT_MS = 10 * 60 * 1000 };

static const struct {
    const char *protocol, *cause, *remedy;
} reasons[REFUSED_REASONS] = {
    [REFUSED_NO_LOGIN] = {"memcached", "they did not log in",
                          "Give them the password, or add their network to memcache-trusted-networks"},
    [REFUSED_NO_TRUSTED_USER] = {"memcached", "the user of memcache-trusted-user is missing or off",
                                 "Create that user, or name another one"},
    [REFUSED_NO_RIGHT] = {"memcached", "their user lacks a right", "ACL LOG names the key or command"},
    [REFUSED_PROTECTED_MEMCACHED] = {"memcached", "protected mode admits only local clients",
                                     "Add their network to memcache-trusted-networks, or set a password"},
    [REFUSED_PROTECTED_RESP] = {"Redis", "protected mode admits only local clients",
                                "Set requirepass, and give them the password"},
};

static bool is_recent(const struct refused_clients *r, instant steady)
{
    return r->count > 0 && since(steady, r->last).ms < RECENT_MS;
}

/* Returns the number of recent refusals if it is time to log them, and otherwise 0. */
static uint64_t count(struct server *server, enum refused_for reason, const char *address, instant steady)
{
    struct refused_clients *r = &server->refused_clients[reason];
    LOCKED(&server->options_lock);

    r->count = is_recent(r, steady) ? r->count + 1 : 1;
    r->last = steady;
    snprintf(r->address, sizeof r->address, "%s", address);
    if (r->count > 1 && since(steady, r->logged).ms < LOG_MS)
        return 0;
    r->logged = steady;
    return r->count;
}

void refused_clients_note(struct server *server, enum refused_for reason, const char *address, instant steady)
{
    uint64_t refusals = count(server, reason, address, steady);

    if (refusals > 0)
        log_event(LOG_LEVEL_WARNING, "clients_refused",
                  "addr=%s count=%llu: %s clients are refused, because %s. %s", address,
                  (unsigned long long)refusals, reasons[reason].protocol, reasons[reason].cause,
                  reasons[reason].remedy);
}

bool refused_clients_advice(struct server *server, enum refused_for reason, instant steady, bool names_client,
                            char text[REFUSED_ADVICE_MAX])
{
    const struct refused_clients *r = &server->refused_clients[reason];
    LOCKED(&server->options_lock);

    if (!is_recent(r, steady))
        return false;
    snprintf(text, REFUSED_ADVICE_MAX,
             "%s clients were refused %llu time%s (last %lld s ago%s%s), because %s. %s",
             reasons[reason].protocol, (unsigned long long)r->count, r->count == 1 ? "" : "s",
             (long long)(since(steady, r->last).ms / 1000), names_client ? ", from " : "",
             names_client ? r->address : "", reasons[reason].cause, reasons[reason].remedy);
    return true;
}
