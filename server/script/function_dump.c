/* function_dump.c - FUNCTION DUMP and RESTORE: all libraries as one block of bytes in redis's format
 * (payload.h). */
#include <stdlib.h>

#include "server/core/libraries.h"
#include "server/command/dump/payload.h"
#include "server/command/dump/rdb.h"
#include "server/journal/core/recording.h"
#include "server/script/script.h"

void function_dump(struct exec *x, struct request *rq)
{
    struct out payload = {.limit = x->out->limit};
    const uint8_t type = PAYLOAD_FUNCTIONS;
    struct library **all;
    size_t n = libraries_all(x->server, &all);
    uint8_t *room;

    (void)rq;
    for (size_t i = 0; i < n; i++) {
        out_append(&payload, &type, 1);
        out_commit(&payload, rdb_put_length(out_room(&payload, RDB_LENGTH_MAX), all[i]->code.len));
        out_append(&payload, all[i]->code.data, all[i]->code.len);
        library_unpin(&all[i]);
    }
    free(all);
    room = out_room(&payload, PAYLOAD_TAIL);
    if (payload.failed) {
        x->out->over |= payload.over;
        x->out->failed = true;
    } else {
        out_commit(&payload, payload_end(payload.data, room, PAYLOAD_FUNCTIONS));
        reply_bulk(x, (struct slice){payload.data, payload.len});
    }
    out_free(&payload);
}

/* ---- RESTORE ---- */

struct restored {
    struct library **all;
    size_t len;
    char why[512]; /* empty if there is no error, or if the client has already got it */
};

static bool fail(struct restored *r, const char *why)
{
    snprintf(r->why, sizeof r->why, "%s", why);
    return false;
}

/* Reads the next library, and compiles it to find out which functions it registers. */
static bool read_library(struct exec *x, struct rdb_in *in, struct restored *r)
{
    const uint8_t *type = rdb_take(in, 1);
    struct library **all;
    struct rdb_text code;

    if (*type != PAYLOAD_FUNCTIONS)
        return fail(r, "ERR given type is not a function");
    if ((all = realloc(r->all, (r->len + 1) * sizeof *all)) == NULL)
        return fail(r, "ERR out of memory");
    r->all = all;
    all[r->len] = NULL;
    if (rdb_text(in, &code))
        all[r->len] = interpreter_library(x, code.bytes, r->why, sizeof r->why);
    else
        fail(r, "ERR Failed loading library code");
    rdb_text_free(&code);
    return all[r->len] != NULL && ++r->len > 0;
}

static bool read_how(struct exec *x, const struct request *rq, enum libraries_how *how)
{
    static const char *const names[] = {"append", "replace", "flush"};

    *how = LIBRARIES_APPEND;
    if (rq->argc == 3)
        return true;
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        if (slice_is(rq->argv[3], names[i])) {
            *how = (enum libraries_how)i;
            return true;
        }
    }
    return reply_error(x, "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
}

void function_restore(struct exec *x, struct request *rq)
{
    struct slice payload = rq->argv[2];
    struct restored r = {0};
    enum libraries_how how;
    bool valid = true;
    struct rdb_in in;

    if (rq->argc > 4) {
        reply_error(x, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
                    EXEC_QUOTED(rq->argv[1]));
        return;
    }
    if (!read_how(x, rq, &how))
        return;
    if (!payload_is_valid(payload)) {
        reply_error(x, "ERR DUMP payload version or checksum are wrong");
        return;
    }
    in = (struct rdb_in){payload.data, payload.data + payload.len - PAYLOAD_TAIL};
    while (valid && rdb_left(&in) > 0)
        valid = read_library(x, &in, &r);
    if (valid && libraries_add(x->server, r.all, r.len, how, r.why, sizeof r.why)) {
        journal_libraries_changed(x);
        reply_ok(x);
    } else if (r.why[0] != '\0') {
        reply_error(x, "%s", r.why);
    }
    while (r.len > 0)
        library_unpin(&r.all[--r.len]);
    free(r.all);
}
