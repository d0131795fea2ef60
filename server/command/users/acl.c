/* acl.c - ACL: shows the users and their rights, and changes them. */
#include <sodium.h>
#include <stdlib.h>

#include "server/core/login/denied.h"
#include "server/core/login/session_user.h"
#include "server/command/handlers.h"
#include "server/command/settings/settings.h"
#include "server/command/users/permit.h"
#include "server/command/users/user_files.h"

/* ---- showing users ---- */

static void acl_whoami(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_text(x, session_user_name(x->session));
}

static void acl_users(struct exec *x, struct request *rq)
{
    const struct users *users = x->server->users;

    (void)rq;
    reply_array(x, users->len);
    for (unsigned i = 0; i < users->len; i++)
        reply_text(x, users->rows[i]->name);
}

static void acl_list(struct exec *x, struct request *rq)
{
    const struct users *users = x->server->users;

    (void)rq;
    reply_array(x, users->len);
    for (unsigned i = 0; i < users->len; i++) {
        char *line;

        if (asprintf(&line, "user %s %s", users->rows[i]->name, users->rows[i]->rights->text) < 0) {
            x->out->failed = true;
            return;
        }
        reply_text(x, line);
        free(line);
    }
}

/* Replies with the output of one of the functions selector_print_... */
static void reply_printed(struct exec *x, const struct selector *s,
                          void (*print)(const struct selector *, FILE *))
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    if (to != NULL)
        print(s, to);
    if (to != NULL && fclose(to) == 0)
        reply_bulk(x, (struct slice){(const uint8_t *)text, len});
    else
        x->out->failed = true;
    free(text);
}

static void reply_selector(struct exec *x, const struct selector *s)
{
    reply_text(x, "commands");
    reply_printed(x, s, selector_print_commands);
    reply_text(x, "keys");
    reply_printed(x, s, selector_print_keys);
    reply_text(x, "channels");
    reply_printed(x, s, selector_print_channels);
    if (s->all_databases) /* the reply is that of Redis */
        return;
    reply_text(x, "databases");
    reply_printed(x, s, selector_print_databases);
}

static void reply_flags(struct exec *x, const struct rights *r)
{
    reply_text(x, "flags");
    reply_set(x, 1u + r->no_password + r->skip_sanitizing);
    reply_text(x, r->on ? "on" : "off");
    if (r->no_password)
        reply_text(x, "nopass");
    if (r->skip_sanitizing)
        reply_text(x, "skip-sanitize-payload");
}

static void acl_getuser(struct exec *x, struct request *rq)
{
    const struct user *user = users_find(x->server->users, rq->argv[2]);
    const struct rights *r = user != NULL ? user->rights : NULL;

    if (r == NULL) {
        reply_null(x);
        return;
    }
    reply_map(x, 6u + !r->selectors[0].all_databases);
    reply_flags(x, r);
    reply_text(x, "passwords");
    reply_array(x, r->passwords_len);
    for (unsigned i = 0; i < r->passwords_len; i++)
        reply_text(x, r->passwords[i].text);
    reply_selector(x, &r->selectors[0]);
    reply_text(x, "selectors");
    reply_array(x, r->selectors_len - 1);
    for (unsigned i = 1; i < r->selectors_len; i++) {
        reply_map(x, 3u + !r->selectors[i].all_databases);
        reply_selector(x, &r->selectors[i]);
    }
}

static void refuse_words(struct exec *x, const struct request *rq)
{
    reply_error(x, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try ACL HELP.",
                EXEC_QUOTED(rq->argv[1]));
}

static void acl_cat(struct exec *x, struct request *rq)
{
    if (rq->argc > 3) {
        refuse_words(x, rq);
    } else if (rq->argc == 2) {
        reply_array(x, CATEGORIES);
        for (size_t i = 0; i < CATEGORIES; i++)
            reply_text(x, category_names[i]);
    } else if (category_bit(rq->argv[2]) == 0) {
        reply_error(x, "ERR Unknown category '%.*s'", EXEC_QUOTED(rq->argv[2]));
    } else {
        reply_category(x, rq->argv[2]);
    }
}

static void acl_dryrun(struct exec *x, struct request *rq)
{
    const struct user *user = users_find(x->server->users, rq->argv[2]);
    struct request asked = {.argv = rq->argv + 3, .argc = rq->argc - 3, .argv_max = rq->argc - 3};
    const struct command *command = command_row(command_find(rq->argv[3]), &asked);
    char why[PERMIT_TEXT_MAX];

    if (user == NULL)
        reply_error(x, "ERR User '%.*s' not found", EXEC_QUOTED(rq->argv[2]));
    else if (command == NULL)
        reply_error(x, "ERR Command '%.*s' not found", EXEC_QUOTED(rq->argv[3]));
    else if (!command_arity_ok(command->arity, asked.argc))
        reply_error(x, "ERR wrong number of arguments for '%s' command", command->name);
    else if (permit_dry(user->name, user->rights, x->session->db, command, &asked, why))
        reply_ok(x);
    else
        reply_text(x, why);
}

/* ---- changing users ---- */

static void acl_setuser(struct exec *x, struct request *rq)
{
    char err[512];
    bool began, good;

    if (!settings_may_change(x))
        return;
    began = users_begin(x);
    good = users_change(x->server->users, rq->argv[2], rq->argv + 3, rq->argc - 3, err, sizeof err);
    if (good)
        users_note_change(x, rq->argv[2], rq->argv + 3, rq->argc - 3);
    users_end(x, began);
    settings_publish(x);
    if (good)
        reply_ok(x);
    else
        reply_error(x, "ERR %s", err);
}

static void acl_deluser(struct exec *x, struct request *rq)
{
    int64_t removed = 0;
    bool began;

    for (uint32_t i = 2; i < rq->argc; i++) {
        if (slice_equals(rq->argv[i], slice_of("default"))) {
            reply_error(x, "ERR The 'default' user cannot be removed");
            return;
        }
    }
    if (!settings_may_change(x))
        return;
    began = users_begin(x);
    for (uint32_t i = 2; i < rq->argc; i++) {
        removed += users_remove(x->server->users, rq->argv[i]);
        users_note_change(x, rq->argv[i], NULL, 0);
    }
    users_end(x, began);
    settings_publish(x);
    reply_integer(x, removed);
}

static void acl_genpass(struct exec *x, struct request *rq)
{
    enum { BITS_MAX = 4096 };
    unsigned char rng[BITS_MAX / 8];
    char text[2 * sizeof rng + 1];
    int64_t bits = 256;

    if (rq->argc > 3) {
        refuse_words(x, rq);
    } else if (rq->argc == 3 && !slice_to_i64(rq->argv[2], &bits)) {
        reply_not_integer(x);
    } else if (bits <= 0 || bits > BITS_MAX) {
        reply_error(x,
                    "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
                    "number up to %d",
                    BITS_MAX);
    } else {
        randombytes_buf(rng, sizeof rng);
        sodium_bin2hex(text, sizeof text, rng, sizeof rng);
        reply_bulk(x, (struct slice){(const uint8_t *)text, ((size_t)bits + 3) / 4});
    }
}

/* ---- the file ---- */

/* Returns false, and replies with an error, if there is no aclfile. */
static bool has_file(struct exec *x)
{
    if (x->options->aclfile[0] != '\0')
        return true;
    return reply_error(
        x, "ERR This Redis instance is not configured to use an ACL file. You may want to specify users "
           "via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis "
           "configuration file set) in order to store users in the Redis configuration.");
}

static void acl_load(struct exec *x, struct request *rq)
{
    (void)rq;
    if (has_file(x))
        users_load(x);
}

static void acl_save(struct exec *x, struct request *rq)
{
    (void)rq;
    if (has_file(x))
        users_save(x);
}

/* ---- ACL LOG ---- */

static void begin_log(void *arg, uint64_t count)
{
    reply_array(arg, count);
}

static void reply_denial(void *arg, const struct denial *d)
{
    static const char *const reasons[] = {"command", "key", "channel", "auth", "database"};
    static const char *const contexts[] = {"toplevel", "multi", "lua"};
    struct exec *x = arg;

    reply_map(x, 10);
    reply_text(x, "count");
    reply_integer(x, (int64_t)d->count);
    reply_text(x, "reason");
    reply_text(x, reasons[d->reason]);
    reply_text(x, "context");
    reply_text(x, contexts[d->context]);
    reply_text(x, "object");
    reply_bulk(x, d->object);
    reply_text(x, "username");
    reply_text(x, d->user);
    reply_text(x, "age-seconds");
    reply_double(x, (double)(x->now.ms - d->updated_ms) / 1000);
    reply_text(x, "client-info");
    reply_text(x, d->client);
    reply_text(x, "entry-id");
    reply_integer(x, (int64_t)d->id);
    reply_text(x, "timestamp-created");
    reply_integer(x, d->created_ms);
    reply_text(x, "timestamp-last-updated");
    reply_integer(x, d->updated_ms);
}

static void acl_log(struct exec *x, struct request *rq)
{
    int64_t count = 10;

    if (rq->argc > 3) {
        refuse_words(x, rq);
    } else if (rq->argc == 3 && slice_is(rq->argv[2], "reset")) {
        denials_clear(x->server->denials);
        reply_ok(x);
    } else if (rq->argc == 3 && !slice_to_i64(rq->argv[2], &count)) {
        reply_not_integer(x);
    } else {
        denials_look(x->server->denials, count > 0 ? (uint64_t)count : 0, begin_log, reply_denial, x);
    }
}

/* ---- ACL ---- */

static const struct subcommand acl_subcommands[] = {
    {"cat", "acl|cat", -2, acl_cat},
    {"deluser", "acl|deluser", -3, acl_deluser},
    {"dryrun", "acl|dryrun", -4, acl_dryrun},
    {"genpass", "acl|genpass", -2, acl_genpass},
    {"getuser", "acl|getuser", 3, acl_getuser},
    {"list", "acl|list", 2, acl_list},
    {"load", "acl|load", 2, acl_load},
    {"log", "acl|log", -2, acl_log},
    {"save", "acl|save", 2, acl_save},
    {"setuser", "acl|setuser", -3, acl_setuser},
    {"users", "acl|users", 2, acl_users},
    {"whoami", "acl|whoami", 2, acl_whoami},
    {0},
};

static const char *const acl_help[] = {
    "CAT [<category>]",
    "    Lists the categories of commands, or the commands of a category.",
    "DELUSER <username> [<username> ...]",
    "    Removes users, and closes their connections.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Tells whether the user may send this command.",
    "GENPASS [<bits>]",
    "    Returns a random password.",
    "GETUSER <username>",
    "    Shows the rights of a user.",
    "LIST",
    "    Shows all users in the format of the configuration file.",
    "LOAD",
    "    Reads aclfile again. If it contains an error, nothing changes.",
    "LOG [<count> | RESET]",
    "    Shows refused requests and wrong passwords, or deletes this list.",
    "SAVE",
    "    Writes the users to aclfile.",
    "SETUSER <username> <rule> [<rule> ...]",
    "    Creates a user, or changes the rights of a user.",
    "USERS",
    "    Lists the names of all users.",
    "WHOAMI",
    "    Returns the user of this connection.",
    NULL,
};

const struct command_family acl_family = {"ACL", "acl|help", acl_subcommands, acl_help};
