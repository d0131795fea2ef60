#include "server/command/refuse.h"

#include <stdio.h>

#include "server/command/memcache/memcache.h"
#include "server/nodes/control/control.h"
#include "server/herd/protect.h"

void refuse_request(struct exec *x, const struct request *rq, const char *code, const char *why)
{
    char line[160];

    if (x->session->dialect == DIALECT_RESP) {
        reply_error(x, "%s %s", code, why);
    } else if (x->session->binary) {
        binary_refuse_origin(x, rq, why);
    } else {
        snprintf(line, sizeof line, "SERVER_ERROR %s", why);
        reply_line(x, line);
    }
}

const char *refuse_undone(const struct exec *x, const char *why)
{
    return control_has_majority(x->server->control)
               ? why
               : "too few voters answer, so the request cannot be executed; 'corral status' says what to do";
}

void refuse_kept_read(struct exec *x, const struct request *rq)
{
    refuse_request(x, rq, "CLUSTERDOWN",
                   refuse_undone(x, "the node that has a kept key does not answer; try again later"));
}

void refuse_turned_away(struct exec *x, const struct request *rq, size_t mark, size_t pins)
{
    if (!protect_turns_away(x))
        return;
    out_cut(x->out, mark, pins);
    refuse_request(x, rq, "TRYAGAIN", PROTECT_TURNED_AWAY);
    x->errors = 0; /* the request was already counted as a miss, so do not count it as an error */
}
