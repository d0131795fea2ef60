#include "server/tool/import/import.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/options/options.h"
#include "server/tool/import/copy.h"
#include "server/tool/import/evictions.h"
#include "server/tool/import/key_events.h"
#include "server/tool/import/source_url.h"
#include "server/tool/key_label.h"

enum { CONNECT_MS = 60 * 1000, RETRY_US = 200 * 1000, CHECK_MS = 1000, POLL_MS = 200 };

static volatile sig_atomic_t stopped;

static void stop(int signal)
{
    (void)signal;
    stopped = stopped + 1;
}

static struct pair pair = {
    .here = {.name = "this node", .which = KNOWN_HERE},
    .stopped = &stopped,
};

/* Also called if the program ends because of an error. */
static void hush(void)
{
    changes_hush(&pair.source);
    changes_hush(&pair.here);
}

/* How many keys the node had evicted before the import, and since then until clients could move. */
static struct {
    uint64_t before, meanwhile;
} evicted;

static void look_for_evictions(const struct pair *p)
{
    uint64_t now = evictions_of(&p->here.node);

    evicted.meanwhile = now > evicted.before ? now - evicted.before : 0;
}

static void report(const struct pair *p, bool at_end)
{
    printf("%llu keys copied, %llu were here already", (unsigned long long)p->count.copied,
           (unsigned long long)p->count.kept);
    if (at_end)
        printf("; %llu deletes followed, %llu changes sent back", (unsigned long long)p->count.deleted,
               (unsigned long long)p->count.sent_back);
    if (p->count.refused > 0)
        printf("; %llu refused", (unsigned long long)p->count.refused);
    if (evicted.meanwhile > 0)
        printf("; %llu evicted", (unsigned long long)evicted.meanwhile);
    printf("\n");
    fflush(stdout);
}

/* ---- copying changes ---- */

/* A node that was started with an old save-file has such keys. */
static void warn_of_kept(const struct pair *p)
{
    if (p->count.kept > 0)
        printf("The keys that were here have kept their values. If these are old, press Ctrl-C, empty this "
               "node with "
               "FLUSHALL, and begin again.\n");
    fflush(stdout);
}

static void report_alike(const struct pair *p)
{
    uint64_t lost = p->count.refused + evicted.meanwhile;

    if (lost == 0)
        printf("Both servers have the same keys now, and get each other's changes until Ctrl-C: clients can "
               "move.\n");
    else
        printf("Both servers get each other's changes now, until Ctrl-C. But clients that move miss %llu "
               "%s keys.\n",
               (unsigned long long)lost,
               evicted.meanwhile == 0  ? "refused"
               : p->count.refused == 0 ? "evicted"
                                       : "refused or evicted");
    fflush(stdout);
}

static void wait_for_changes(const struct pair *p)
{
    struct pollfd fds[2 * LISTENERS_MAX];
    nfds_t len = changes_polled(&p->source, fds);

    len += changes_polled(&p->here, fds + len);
    poll(fds, len, POLL_MS);
}

static void connect_again(struct pair *p, struct side *side)
{
    int64_t until_ms = clock_steady().ms + CONNECT_MS;

    if (!side->lost)
        return;
    p->situation.missed[side->which] = true;
    known_expect_nothing(p->known, side->which);
    while (side->lost) {
        if (stopped || clock_steady().ms > until_ms)
            side_end(side, "cannot connect again", side->why);
        changes_close(side);
        side->lost = false;
        if (!side_open(side) || !changes_listen(side)) {
            side_lose(side, "a node does not answer");
            usleep(RETRY_US);
        }
    }
}

static void tell_lost(const struct side *side)
{
    printf("Changes of %s may be missing (%s). All keys are compared again. Move no clients until that is "
           "done.\n",
           side->name, LOG_STRING(side->why));
    fflush(stdout);
}

static void check_servers(struct pair *p)
{
    for (enum known_side which = 0; which < KNOWN_SIDES; which++) {
        changes_check(pair_side(p, which));
        side_read_clock(pair_side(p, which));
    }
}

/* Does what no event asks for. Reading the streams takes at most a tenth of the time. */
static void look_around(struct pair *p)
{
    static int64_t check_ms, poll_ms;
    int64_t now_ms = clock_steady().ms;

    if (now_ms >= poll_ms && pair_poll_streams(p))
        poll_ms = now_ms + POLL_MS + 10 * (clock_steady().ms - now_ms);
    if (now_ms >= check_ms) {
        check_servers(p);
        check_ms = now_ms + CHECK_MS;
    }
}

static bool finish(struct pair *p)
{
    printf("Comparing all keys. Another Ctrl-C skips this.\n");
    fflush(stdout);
    check_servers(p);
    return !pair_is_lost(p) && pair_finish(p);
}

/* Copies all keys, then copies changes until Ctrl-C. Returns true if all keys were compared at the end. */
static bool follow(struct pair *p)
{
    struct situation *s = &p->situation;
    bool told = false, compared;

    s->is_first_copy = true;
    while (!stopped) {
        if (pair_is_lost(p)) {
            tell_lost(p->source.lost ? &p->source : &p->here);
            told = false;
            connect_again(p, &p->source);
            connect_again(p, &p->here);
            if (p->source.has_restarted) /* it may be empty, so all keys would be deleted here */
                side_end(&p->source, "it was restarted and may have lost keys", "start the import again");
            if (p->here.has_restarted)
                known_lose_all(p->known);
            s->restarted |= p->here.has_restarted;
            p->here.has_restarted = false;
        } else if (s->is_first_copy) {
            if (pair_copy(p)) {
                s->is_first_copy = false;
                look_for_evictions(p);
                report(p, false);
                warn_of_kept(p);
            }
        } else if (s->missed[KNOWN_SOURCE] || s->missed[KNOWN_HERE]) {
            if (pair_compare(p))
                s->missed[KNOWN_SOURCE] = s->missed[KNOWN_HERE] = s->restarted = false;
        } else {
            if (!pair_has_changes(p) && !told) {
                look_for_evictions(p);
                report_alike(p);
                told = true;
            }
            if (!pair_has_changes(p))
                wait_for_changes(p);
            if (pair_follow(p))
                look_around(p);
        }
    }
    compared = told && finish(p);
    if (!compared)
        fprintf(stderr,
                "corral: the import has ended before it had compared all keys, so the servers may differ\n");
    else if (p->count.reported > 0)
        fprintf(stderr, "corral: %llu keys or groups were not copied correctly, see above\n",
                (unsigned long long)p->count.reported);
    report(p, true);
    return compared;
}

/* Returns false after an error, and prints it, unless it contains `usual`. */
static bool has_worked(const redisReply *reply, const char *usual, const char *what)
{
    if (reply == NULL || reply->type != REDIS_REPLY_ERROR || strstr(reply->str, usual) != NULL)
        return true;
    printf("%s was not copied: %s\n", what, LOG_STRING(reply->str));
    return false;
}

static bool load_library(struct side *side, const redisReply *code)
{
    bool all = true;

    for (size_t i = 0; i < side->links_len; i++) {
        redisReply *done;

        side->link = &side->links[i];
        side_send(side, 3, (const char *[]){"FUNCTION", "LOAD", code->str},
                  (const size_t[]){8, 4, code->len});
        done = side_receive(side);
        all &= has_worked(done, "ERR Library '", "A library of functions");
        freeReplyObject(done);
    }
    return all;
}

/* Copies the libraries of FUNCTION LOAD. Those that the node has already stay as they are. Servers before
 * redis 7 have no such command. Returns false if a library could not be copied. */
static bool copy_functions(struct pair *p)
{
    redisReply *list = side_ask(&p->source, 3, (const char *[]){"FUNCTION", "LIST", "WITHCODE"});
    bool all = has_worked(list, "unknown command", "The list of functions");

    for (size_t i = 0; list != NULL && list->type == REDIS_REPLY_ARRAY && i < list->elements; i++) {
        const redisReply *library = list->element[i];

        for (size_t k = 0; k + 1 < library->elements; k += 2) {
            const redisReply *code = library->element[k + 1];

            if (strcmp(library->element[k]->str, "library_code") == 0)
                all &= load_library(&p->here, code);
        }
    }
    freeReplyObject(list);
    return all;
}

/* Ends the program, before anything has changed, if the import cannot keep its promises. */
static void check_pair(struct pair *p, bool follows)
{
    const char *source_id = p->source.links[0].run_id;

    if (source_id[0] != '\0' && strcmp(source_id, p->here.links[0].run_id) == 0) {
        fprintf(stderr, "corral: this is the address of the node itself\n");
        exit(1);
    }
    if (follows && p->source.is_replica)
        side_end(&p->source, "it is a replica, so changes cannot be sent back to it",
                 "name its master, or leave out --follow");
}

static void pair_free(struct pair *p)
{
    for (enum known_side which = 0; which < KNOWN_SIDES; which++) {
        changes_close(pair_side(p, which));
        side_close(pair_side(p, which));
    }
    known_free(&p->known);
}

/* Returns false if the server does not tell. The value is "" if it has no such option. */
static bool ask_option(struct side *side, const char *name, char value[OPTION_VALUE_MAX])
{
    redisReply *reply = side_ask(side, 3, (const char *[]){"CONFIG", "GET", name});
    bool is_known = reply != NULL && reply->type == REDIS_REPLY_ARRAY;

    snprintf(value, OPTION_VALUE_MAX, "%s",
             is_known && reply->elements == 2 && reply->element[1]->str != NULL ? reply->element[1]->str
                                                                                : "");
    freeReplyObject(reply);
    return is_known;
}

/* If the node's policy spares some keys, any key may be a session. */
static void find_kept_keys(struct pair *p)
{
    static char here[OPTION_VALUE_MAX], source[OPTION_VALUE_MAX];
    char policy[OPTION_VALUE_MAX];

    if (ask_option(&p->here, "maxmemory-policy", policy) && strncmp(policy, "allkeys-", 8) == 0 &&
        ask_option(&p->here, "keep", here) &&
        (!p->source.is_corral || ask_option(&p->source, "keep", source)))
        key_labels_hide_only(here, source);
}

int do_import(struct node *node, const struct args *args)
{
    struct pair *p = &pair;
    bool follows = args->import_follow.is_set, complete, functions;

    if (!source_read(args->words[0], &p->source))
        return 1;
    p->source.is_source = true;
    p->here.only_db = p->source.only_db;
    p->here.node = *node;
    signal(SIGPIPE, SIG_IGN);
    side_begin(&p->here);
    evicted.before = evictions_of(node);
    side_begin(&p->source);
    check_pair(p, follows);
    key_labels_show(args->import_show_keys.text);
    find_kept_keys(p);
    atexit(key_labels_explain);
    functions = copy_functions(p);
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    if (follows) {
        p->known = known_new();
        atexit(hush);
        if (!changes_listen(&p->source) || !changes_listen(&p->here))
            side_end(p->source.lost ? &p->source : &p->here, "cannot follow its changes",
                     p->source.lost ? p->source.why : p->here.why);
        complete = follow(p);
    } else {
        complete = pair_copy(p) && !stopped;
        look_for_evictions(p);
        report(p, false);
    }
    if (pair_is_lost(p))
        side_end(p->source.lost ? &p->source : &p->here, "the connection broke",
                 p->source.lost ? p->source.why : p->here.why);
    if (evicted.meanwhile > 0)
        evictions_advise(node, evicted.meanwhile);
    pair_free(p);
    return !complete || !functions || p->count.reported + evicted.meanwhile > 0;
}
