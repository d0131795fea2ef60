#include "server/nodes/remote/news/script_text.h"

#include <stdlib.h>
#include <xxhash.h>

#include "server/core/libraries.h"
#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/remote/link/link.h"

bool script_text_is_missing(const struct command *command, struct slice answer)
{
    return command != NULL && command->with_text != NULL && slice_begins_with(answer, slice_of("-NOSCRIPT "));
}

const struct request *script_text_begin(struct script_text *t, struct server *server,
                                        const struct command *command, const struct request *rq)
{
    struct slice *words;

    *t = (struct script_text){.script = scripts_find(server, rq->argv[1])};
    if (t->script == NULL || (words = malloc(rq->argc * sizeof *words)) == NULL)
        return rq;
    memcpy(words, rq->argv, rq->argc * sizeof *words);
    words[0] = slice_of(command->with_text);
    words[1] = t->script->text;
    t->rq = (struct request){.argv = words, .argc = rq->argc, .argv_max = rq->argc, .data = rq->data};
    return &t->rq;
}

void script_text_end(struct script_text *t)
{
    free(t->rq.argv);
    script_unpin(&t->script);
}

/* ---- texts that clients have sent ---- */

static bool has_text(const struct command *c)
{
    return command_is_script(c) && c->with_text == NULL && strncmp(c->name, "eval", strlen("eval")) == 0;
}

/* Most clients send the same few scripts again and again. So the hashes of the last ones save the SHA-1. */
void script_text_keep(struct worker *w, const struct command *c, const struct request *rq)
{
    uint64_t hash, *kept;
    struct script *script;

    if (c == NULL || !has_text(c) || rq->argc < 2)
        return;
    hash = XXH3_64bits_withSeed(rq->argv[1].data, rq->argv[1].len, scripts_age(w->server));
    kept = &w->links->scripts.kept_scripts[hash % LINKS_KEPT_SCRIPTS];
    if (*kept == hash || (script = scripts_add(w->server, rq->argv[1], false)) == NULL)
        return;
    *kept = hash;
    script_unpin(&script);
}

/* ---- transactions ---- */

/* The last scripts whose texts the transaction contains. */
struct seen {
    const struct script *scripts[16];
    unsigned len;
};

static bool has_seen(const struct seen *seen, const struct script *script)
{
    for (unsigned i = 0; i < seen->len && i < sizeof seen->scripts / sizeof *seen->scripts; i++)
        if (seen->scripts[i] == script)
            return true;
    return false;
}

static void put_text(struct queued *q, struct script *script)
{
    q->command = command_find(slice_of(q->command->with_text));
    q->request.argv[0] = slice_of(q->command->name);
    q->request.argv[1] = script->text;
    q->script = script;
}

void script_text_in_queue(struct worker *w, struct transaction *t, bool together)
{
    struct seen seen = {.len = 0};

    for (struct queued *q = t->first; q != NULL; q = q->next) {
        struct script *script = NULL;

        script_text_keep(w, q->command, &q->request);
        if (q->script == NULL && q->command->with_text != NULL)
            script = scripts_find(w->server, q->request.argv[1]);
        if (script != NULL && together && has_seen(&seen, script))
            script_unpin(&script);
        else if (script != NULL)
            put_text(q, script);
        if (q->script != NULL)
            seen.scripts[seen.len++ % (sizeof seen.scripts / sizeof *seen.scripts)] = q->script;
    }
}

/* ---- what was loaded ---- */

/* Nothing waits for the answer. If a script gets lost, script_text_begin() sends it again when it is
 * needed. */
static void tell(struct worker *w, uint16_t to, const char *verb, struct slice text)
{
    struct call_options options = {.kind = PEER_REQUEST,
                                   .dialect = PEER_RESP2,
                                   .flags = PEER_LOCAL,
                                   .max_wait_ms =
                                       (uint32_t)option_live(w->exec.options, cluster_forward_timeout)};
    struct slice words[] = {slice_of(verb), slice_of("load"), text};
    struct request rq = {.argv = words, .argc = 3, .argv_max = 3};

    (void)call_begin(w, to, &rq, &options);
}

void script_text_tell(struct worker *w, const struct node_id *node)
{
    const struct routes *routes = w->routes.routes;
    uint16_t to = routes != NULL ? view_find(routes->view, node) : NOBODY;
    struct script **scripts;
    struct library **libraries;
    size_t n;

    if (to == NOBODY)
        return;
    n = scripts_loaded(w->server, &scripts);
    for (size_t i = 0; i < n; i++) {
        tell(w, to, "script", scripts[i]->text);
        script_unpin(&scripts[i]);
    }
    free(scripts);
    n = libraries_all(w->server, &libraries);
    for (size_t i = 0; i < n; i++) {
        tell(w, to, "function", libraries[i]->code);
        library_unpin(&libraries[i]);
    }
    free(libraries);
}
