#include "server/command/users/permit.h"

#include <stdio.h>

#include "protocol/memcache_text.h"
#include "server/core/login/denied.h"
#include "server/core/login/session_user.h"
#include "server/core/transaction.h"
#include "server/command/memcache/memcache.h"
#include "server/command/users/needs.h"

/* ---- the result ---- */

/* The result of a check. */
struct finding {
    enum access access;
    struct slice object; /* the command, database, key or channel that was refused */
    uint8_t number[20];  /* of the database, as text */
    struct needs needs;  /* also contains the key if the client has sent it in base64 */
    const char *pattern; /* "BY" or "GET" if this option lets SORT read any key; otherwise NULL */
};

/* With GET, or with a star in BY, SORT reads keys that are not among its arguments. */
static const char *sort_pattern(const struct command *c, const struct request *rq)
{
    if (strncmp(c->name, "sort", 4) != 0)
        return NULL;
    for (uint32_t i = 2; i + 1 < rq->argc; i++) {
        if (slice_is(rq->argv[i], "limit"))
            i += 2;
        else if (slice_is(rq->argv[i], "store"))
            i++;
        else if (slice_is(rq->argv[i], "get"))
            return "GET";
        else if (slice_is(rq->argv[i], "by")) {
            if (rq->argv[++i].len > 0 && memchr(rq->argv[i].data, '*', rq->argv[i].len) != NULL)
                return "BY";
        } else if (!slice_is(rq->argv[i], "asc") && !slice_is(rq->argv[i], "desc") &&
                   !slice_is(rq->argv[i], "alpha"))
            return NULL; /* the syntax is wrong, so the request will not be executed */
    }
    return NULL;
}

static struct slice word_of(const struct needs *needs, uint32_t word)
{
    const struct request_rights *r = &needs->rights;

    for (unsigned i = 0; i < r->keys_len; i++) {
        if (r->keys[i].word == word)
            return r->keys[i].name;
    }
    for (unsigned i = 0; i < r->channels_len; i++) {
        if (r->channels[i].word == word)
            return r->channels[i].name;
    }
    return (struct slice){0};
}

/* Names the database that was refused. For FLUSHALL, the name of the command stays. */
static void name_database(const struct rights *rights, struct finding *f)
{
    const struct request_rights *r = &f->needs.rights;
    struct request_rights first = {.command = r->command,
                                   .name = r->name,
                                   .first_word = r->first_word,
                                   .databases_len = 1,
                                   .databases = {r->databases[0]}};
    uint32_t word;
    bool is_second = r->databases_len > 1 && rights_check(rights, &first, &word) == ACCESS_GIVEN;

    if (r->databases_len > 0)
        f->object = (struct slice){f->number, u64_to_text(f->number, r->databases[is_second])};
}

static void look(const struct rights *rights, int db, const struct command *c, const struct request *rq,
                 struct finding *f)
{
    uint32_t word = 0;

    f->access = ACCESS_NO_COMMAND;
    f->pattern = NULL;
    f->object = slice_of(c->name);
    if (!needs_find(&f->needs, db, c, rq) ||
        rights == NULL) { /* there is no memory, or the user was removed */
        needs_free(&f->needs);
        return;
    }
    f->access = rights_check(rights, &f->needs.rights, &word);
    f->object = word > 0 ? word_of(&f->needs, word) : slice_of(needs_name(&f->needs));
    if (f->access == ACCESS_NO_DATABASE)
        name_database(rights, f);
    if (f->access == ACCESS_GIVEN && (f->pattern = sort_pattern(c, rq)) != NULL &&
        rights_check_reads_all(rights, &f->needs.rights))
        f->pattern = NULL;
    needs_free(&f->needs);
}

static bool is_good(const struct finding *f)
{
    return f->access == ACCESS_GIVEN && f->pattern == NULL;
}

/* Writes the same text as redis, without the error code. */
static void describe_refusal(const struct finding *f, const char *user, bool verbose,
                             char why[PERMIT_TEXT_MAX])
{
    const char *what = f->access == ACCESS_NO_KEY ? "key" : "channel";

    if (f->access == ACCESS_GIVEN)
        snprintf(why, PERMIT_TEXT_MAX, "%s option of SORT denied due to insufficient ACL permissions.",
                 f->pattern);
    else if (f->access == ACCESS_NO_COMMAND)
        snprintf(why, PERMIT_TEXT_MAX, "User %s has no permissions to run the '%.*s' command", user,
                 EXEC_QUOTED(f->object));
    else if (f->access == ACCESS_NO_DATABASE && verbose)
        snprintf(why, PERMIT_TEXT_MAX, "User %s has no permissions to access database %.*s", user,
                 EXEC_QUOTED(f->object));
    else if (f->access == ACCESS_NO_DATABASE)
        snprintf(why, PERMIT_TEXT_MAX, "No permissions to access database");
    else if (verbose)
        snprintf(why, PERMIT_TEXT_MAX, "User %s has no permissions to access the '%.*s' %s", user,
                 EXEC_QUOTED(f->object), what);
    else
        snprintf(why, PERMIT_TEXT_MAX, "No permissions to access a %s", what);
}

static void note(struct exec *x, const struct finding *f)
{
    static const enum denial_reason reasons[] = {[ACCESS_GIVEN] = DENIED_KEY,
                                                 [ACCESS_NO_COMMAND] = DENIED_COMMAND,
                                                 [ACCESS_NO_DATABASE] = DENIED_DATABASE,
                                                 [ACCESS_NO_KEY] = DENIED_KEY,
                                                 [ACCESS_NO_CHANNEL] = DENIED_CHANNEL};

    denied(x, reasons[f->access], f->object, slice_of(session_user_name(x->session)));
}

/* ---- the callers ---- */

static void answer(struct exec *x, const struct command *c, const struct request *rq, const struct finding *f)
{
    char why[PERMIT_TEXT_MAX];

    if (x->session->binary) {
        binary_refuse_access(x, rq);
        return;
    }
    if (x->session->dialect == DIALECT_MEMCACHE) {
        if (!(c->flags & CMD_QUIET) || !memcache_noreply(rq))
            reply_line(x, "CLIENT_ERROR no permission");
        return;
    }
    describe_refusal(f, session_user_name(x->session), false, why);
    reply_error(x, "%s %s", f->access == ACCESS_GIVEN ? "ERR" : "NOPERM", why);
    transaction_mark_aborted(x->session);
}

static const struct rights *rights_of(const struct exec *x)
{
    return x->session->user->rights;
}

/* A queued SELECT concerns the requests that are queued behind it. */
static int database_of_next(const struct session *s)
{
    return s->modes & SESSION_MULTI ? s->transaction->db : s->db;
}

bool permit_at_once(const struct exec *x, const struct command *command, const struct request *rq)
{
    const struct rights *rights = rights_of(x);
    struct usual_needs needs = needs_usually(command, rq);

    for (unsigned i = 0; needs.row >= 0 && rights != NULL && i < rights->selectors_len; i++) {
        if (selector_allows_key_command(&rights->selectors[i], (unsigned)needs.row,
                                        (uint8_t)database_of_next(x->session), rq->argv[command->first_key],
                                        needs.use))
            return true;
    }
    return false;
}

bool permit(struct exec *x, const struct command *command, const struct request *rq)
{
    struct finding f;

    look(rights_of(x), database_of_next(x->session), command, rq, &f);
    if (is_good(&f))
        return true;
    note(x, &f);
    answer(x, command, rq, &f);
    return false;
}

bool permit_quietly(const struct exec *x, const struct command *command, const struct request *rq)
{
    return permit_quietly_in(x, database_of_next(x->session), command, rq);
}

bool permit_quietly_in(const struct exec *x, int db, const struct command *command, const struct request *rq)
{
    struct finding f;

    look(rights_of(x), db, command, rq, &f);
    return is_good(&f);
}

bool permit_reads_prefix(const struct exec *x, const struct request *rq, struct slice prefix)
{
    const struct request_word keys = {.word = 1, .name = prefix, .use = KEY_READ, .is_prefix = true};
    struct needs needs;
    uint32_t word;
    bool may = needs_find(&needs, 0, command_find(rq->argv[0]), rq) && rights_of(x) != NULL;

    needs.rights.keys = &keys;
    needs.rights.keys_len = 1;
    needs.rights.uses_all_databases = true;
    may = may && rights_check(rights_of(x), &needs.rights, &word) == ACCESS_GIVEN;
    needs_free(&needs);
    return may;
}

bool permit_queue(struct exec *x)
{
    const struct transaction *t = x->session->transaction;
    char why[PERMIT_TEXT_MAX];

    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        struct finding f;

        look(rights_of(x), q->db, q->command, &q->request, &f);
        if (is_good(&f))
            continue;
        note(x, &f);
        describe_refusal(&f, session_user_name(x->session), false, why);
        transaction_end(x->server, x->session);
        counter_add(x->counters, transactions_aborted, 1);
        return reply_error(x, "EXECABORT Transaction discarded because of: NOPERM %s", why);
    }
    return true;
}

bool permit_script(struct exec *x, const struct command *command, const struct request *rq,
                   char why[PERMIT_TEXT_MAX])
{
    struct finding f;
    bool scripted = x->scripted;

    look(rights_of(x), x->session->db, command, rq, &f);
    if (is_good(&f))
        return true;
    x->scripted = true;
    note(x, &f);
    x->scripted = scripted;
    describe_refusal(&f, session_user_name(x->session), false, why);
    return false;
}

bool permit_dry(const char *user, const struct rights *rights, int db, const struct command *command,
                const struct request *rq, char why[PERMIT_TEXT_MAX])
{
    struct finding f;

    look(rights, db, command, rq, &f);
    if (f.access == ACCESS_GIVEN)
        return true;
    describe_refusal(&f, user, true, why);
    return false;
}
