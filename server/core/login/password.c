#include "server/core/login/password.h"

#include <sodium.h>

#include "server/access/rights.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/login/denied.h"

bool server_password_set(struct server *server)
{
    return !atomic_load_explicit(&server->default_open, memory_order_relaxed);
}

/* ---- sentinel-port ---- */

bool sentinel_password_set(struct server *server)
{
    LOCKED(&server->options_lock);

    return server->options.sentinel_password[0] != '\0';
}

/* Compares hashes, so that the time tells nothing about the password. */
bool sentinel_password_fits(struct server *server, struct slice password)
{
    char sent[HASHED_PASSWORD_MAX], right[HASHED_PASSWORD_MAX];
    struct slice option;

    password_hashed(password, sent);
    LOCKED(&server->options_lock);
    option = slice_of(server->options.sentinel_password);
    password_hashed(option, right);
    return option.len == 0 || (!password_is_hashed(password) && sodium_memcmp(sent, right, sizeof sent) == 0);
}

bool sentinel_lets_in(struct server *server, struct session *s)
{
    /* `authenticated` is set if the client's certificate names a user */
    s->knows_sentinel = s->knows_sentinel || s->authenticated || !sentinel_password_set(server);
    return s->knows_sentinel;
}

/* ---- wrong passwords ---- */

static bool is_power_of_ten(uint32_t n)
{
    while (n % 10 == 0)
        n /= 10;
    return n == 1;
}

void password_refused(struct exec *x, struct slice user)
{
    struct session *s = x->session;

    denied(x, DENIED_AUTH, slice_of(session_does(s) != NULL ? session_does(s) : "auth"), user);
    if (s->wrong_passwords < UINT32_MAX)
        s->wrong_passwords++;
    if (is_power_of_ten(s->wrong_passwords) && worker_may_log(x->worker))
        log_event(LOG_LEVEL_WARNING, "auth_failed", "addr=%s protocol=%s user=\"%s\" tries=%u", s->address,
                  s->dialect == DIALECT_RESP ? "resp" : "memcached", LOG_TEXT(user), s->wrong_passwords);
}

/* ---- passwords in requests ---- */

static bool names_secret(struct slice word)
{
    char name[64];

    if (word.len >= sizeof name)
        return false;
    memcpy(name, word.data, word.len);
    name[word.len] = '\0';
    return options_is_secret(name);
}

/* Returns true for all words of AUTH and ACL SETUSER, for the two words after each AUTH in HELLO, and for the
 * values of options that contain passwords. This also works for requests with wrong syntax. */
bool password_in_word(const struct request *rq, uint32_t i)
{
    if (i == 0)
        return false;
    if (i > 1 && slice_is(rq->argv[0], "corral") && slice_is(rq->argv[1], "trace")) {
        struct request traced = {.argv = rq->argv + 2, .argc = rq->argc - 2};
        return password_in_word(&traced, i - 2);
    }
    if (slice_is(rq->argv[0], "auth"))
        return true;
    if (slice_is(rq->argv[0], "acl"))
        return i > 1 && slice_is(rq->argv[1], "setuser");
    if (slice_is(rq->argv[0], "hello"))
        return slice_is(rq->argv[i - 1], "auth") || (i > 1 && slice_is(rq->argv[i - 2], "auth"));
    return i > 2 && slice_is(rq->argv[0], "config") && slice_is(rq->argv[1], "set") &&
           names_secret(rq->argv[i - 1]);
}
