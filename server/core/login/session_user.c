#include "server/core/login/session_user.h"

#include "server/core/clients.h"

static void note_login(const struct server *server, struct session *s)
{
    bool is_behind = atomic_load_explicit(&server->modes, memory_order_relaxed) & SERVER_BEHIND;

    s->early_login = is_behind && s->user != NULL ? s->user->late_revocations + 1 : 0;
}

int user_memcache_database(const struct server *server, const struct user *user)
{
    int db = user != NULL && user->rights != NULL ? rights_first_database(user->rights) : 0;

    return db < server->options.databases ? db : 0; /* the user has no right to database 0 then */
}

void session_set_user(struct server *server, struct session *s, struct user *user)
{
    struct user *before = s->user;

    if (user != NULL)
        user_pin(user);
    clients_lock_session(server->registry, s);
    s->user = user;
    if (s->dialect == DIALECT_MEMCACHE)
        s->db = user_memcache_database(server, user);
    clients_unlock_session(server->registry, s);
    user_unpin(&before);
    note_login(server, s);
    session_look_at_user(s);
}

void session_log_in_as(struct server *server, struct session *s, struct slice name)
{
    struct user *user = users_find(server->users, name);

    if (user == NULL || !user->rights->on)
        return;
    session_set_user(server, s, user);
    s->authenticated = true;
}

void session_greet(struct server *server, struct session *s)
{
    s->user = user_pin(server->default_user);
    note_login(server, s);
    if (s->dialect == DIALECT_MEMCACHE)
        s->db = atomic_load_explicit(&server->default_memcache_db, memory_order_relaxed);
    if (atomic_load_explicit(&server->default_limited, memory_order_relaxed))
        s->modes |= SESSION_LIMITED;
}

void session_look_at_user(struct session *s)
{
    bool limited = s->user != NULL && (s->user->rights == NULL || !s->user->rights->everything);

    s->modes = limited ? s->modes | SESSION_LIMITED : s->modes & ~(unsigned)SESSION_LIMITED;
}

const char *session_user_name(const struct session *s)
{
    return s->user != NULL ? s->user->name : "default";
}

void users_changed(struct server *server)
{
    const struct rights *rights = server->default_user->rights;

    atomic_store_explicit(&server->default_open, rights->on && rights->no_password, memory_order_relaxed);
    atomic_store_explicit(&server->default_limited, !rights->everything, memory_order_relaxed);
    atomic_store_explicit(&server->default_memcache_db, user_memcache_database(server, server->default_user),
                          memory_order_relaxed);
    if (server->workers_len == 0) /* the node is starting, and there are no sessions */
        return;
    atomic_fetch_add_explicit(&server->users_version, 1, memory_order_relaxed);
    atomic_fetch_or_explicit(&server->modes, SERVER_USERS, memory_order_relaxed);
    for (unsigned i = 0; i < server->workers_len; i++)
        worker_notice_killed(server->workers[i]);
}

void users_looked_at(struct worker *worker)
{
    struct server *server = worker->server;
    uint64_t version = atomic_load_explicit(&server->users_version, memory_order_relaxed);
    bool all = true;

    atomic_store_explicit(&worker->users_seen, version, memory_order_relaxed);
    for (unsigned i = 0; i < server->workers_len; i++)
        all &= atomic_load_explicit(&server->workers[i]->users_seen, memory_order_relaxed) == version;
    if (all)
        atomic_fetch_and_explicit(&server->modes, ~(unsigned)SERVER_USERS, memory_order_relaxed);
}
