/* read_ahead.h - fetches the undeclared keys of a script in batches.
 *
 * When a script needs a key of another node, the same question also asks for the keys of that node that are
 * likely to follow (key_predictor.h). They become ordinary guests, and go home if no request uses them.
 *
 * A wrong guess must do no harm:
 * 1. Guesses cause no question of their own, so the script never waits for a node that it does not need.
 * 2. They come last in the question. So the needed keys get the room first, and guesses never make the answer
 *    longer than its usual limit (move_give.c).
 * 3. Keys that may be unevictable are only guessed while this node has room for two such answers.
 * 4. Guesses leave half of joined-keys-max free.
 * 5. A batch gets smaller if the previous one was slow, or came only in part. */
#ifndef CORRAL_READ_AHEAD_H
#define CORRAL_READ_AHEAD_H

#include "server/core/command.h"

struct search;

/* The state of one run of a script. It begins with zeros. */
struct read_ahead {
    struct key_predictor *predictor; /* NULL until there is a list */
    bool is_on;                      /* the script has needed a key of another node */
    uint32_t longest_streak;
    uint32_t batch_max;  /* guesses in one question */
    uint32_t guessed;    /* in the last questions */
    int64_t quickest_ms; /* the shortest wait for keys */
};

/* Begins to observe the keys, unless that has happened. `script` is the request that has started it. */
void read_ahead_start(struct read_ahead *ahead, const struct exec *x, const struct request *script);
void read_ahead_end(struct read_ahead *ahead);
/* Call these before and after each command of the script. */
void read_ahead_on_call(struct read_ahead *ahead, struct exec *x, const struct command *command,
                        const struct request *rq);
void read_ahead_on_reply(struct read_ahead *ahead, struct exec *x, const struct command *command,
                         const struct request *rq, const struct out *reply);

/* Adds guesses to the questions of the search. */
void read_ahead_add(struct read_ahead *ahead, struct search *search);
/* The script has waited so long for these questions, and so many keys have arrived. */
void read_ahead_adapt(struct read_ahead *ahead, int64_t waited_ms, uint64_t arrived);

#endif
