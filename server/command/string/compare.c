/* compare.c - DIGEST and DELEX: compare values by their digest, and remove a key if its value matches.
 *
 * With the digest, a client can compare a long value without sending it. */
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/string/value_options.h"
#include "server/command/value.h"

void cmd_digest(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct held_value held;
    char text[DIGEST_TEXT + 1];

    switch (value_hold(x, &key, &held)) {
    case VALUE_MISSING: reply_null(x); return;
    case VALUE_REFUSED: return;
    case VALUE_NO_MEMORY: reply_store_refused(x, STORE_NO_SPACE); return;
    case VALUE_FOUND: break;
    }
    reply_bulk(x, digest_of(held.value, text));
    value_release(&held);
}

static void remove_if(struct exec *x, const struct request *rq, enum value_condition condition,
                      struct slice expected)
{
    struct store_edit edit;
    bool exists, removes = false;

    exec_edit(x, rq, 1, &edit);
    if (condition != IF_ANYTHING && edit_is_typed(&edit)) {
        store_edit_end(&edit);
        if (rq->argc == 3) /* DELIFEQ */
            reply_wrong_type(x);
        else
            reply_error(x, "ERR Key should be of string type if conditions are specified");
        return;
    }
    exists = edit_exists(&edit);
    /* If the key is missing, the value that a client is loading may meet the condition. */
    if (!exists || condition_holds(condition, expected, &edit))
        removes = delete_key(x, &edit, DELETE_HARD) && exists;
    store_edit_end(&edit);
    reply_integer(x, removes);
}

void cmd_delifeq(struct exec *x, struct request *rq)
{
    remove_if(x, rq, IF_EQUAL, rq->argv[2]);
}

void cmd_delex(struct exec *x, struct request *rq)
{
    enum value_condition condition;

    if (rq->argc == 2) {
        remove_if(x, rq, IF_ANYTHING, (struct slice){NULL, 0});
        return;
    }
    if (rq->argc != 4) {
        reply_wrong_arity(x, "delex");
        return;
    }
    condition = condition_of_word(rq->argv[2]);
    if (condition == IF_ANYTHING)
        reply_error(x, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    else if (condition_is_valid(x, condition, rq->argv[3]))
        remove_if(x, rq, condition, rq->argv[3]);
}
