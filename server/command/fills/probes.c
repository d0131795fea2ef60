#include "server/command/fills/probes.h"

#include "server/command/arguments.h"
#include "server/command/handlers.h"
#include "server/herd/refresh.h"

static bool reads_value(const struct command *command)
{
    command_handler *handler = command->handler;

    return (command->flags & CMD_ASKS_LATE) || handler == cmd_hget || handler == cmd_hmget ||
           handler == cmd_hgetall || handler == cmd_hvals;
}

void probes_note(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words words;

    if (!(command->flags & CMD_READONLY) || reads_value(command) || x->session->parked != PARK_NOT)
        return;
    words = command_keys(command, rq);
    for (uint32_t n = 0; n < keys_count(words); n++) {
        uint32_t i = keys_word(words, n);

        if (protect_has_rule(x, rq->argv[i])) {
            struct key key = exec_key(x, rq, i);
            struct store_peek found;

            if (peek_at_key(x, &key, false, &found))
                refresh_note_probe(x, &key);
        }
    }
}
