#include "server/nodes/remote/transaction_frame.h"

#include "protocol/peer.h"
#include "server/access/users.h"
#include "server/core/post.h"
#include "server/herd/places.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/expected.h"

static const char user_word[] = "user", everywhere_word[] = "everywhere", gathered_word[] = "gathered";

bool queued_is_for_session(const struct queued *q)
{
    const struct command *c = q->command;

    if (c->asks != ASK_BY_KEYS || (c->flags & CMD_PASSABLE) || command_is_script(c))
        return false;
    return (c->flags & (CMD_ADMIN | CMD_PUBSUB)) || keys_count(command_keys(c, &q->request)) == 0;
}

/* ---- writing ---- */

size_t transaction_frame_add(const struct exec *x, uint8_t *body, size_t len, const struct request *part)
{
    if (body != NULL)
        peer_put_part(body + len, part, places_asker(x));
    return len + PEER_LENGTH + peer_request_size(part);
}

static size_t add_mark(const struct exec *x, uint8_t *body, size_t len, const char *word, const char *data)
{
    struct slice first = slice_of(word);

    return transaction_frame_add(x, body, len,
                                 &(struct request){.argv = &first, .argc = 1, .data = slice_of(data)});
}

static bool is_script(const struct queued *q)
{
    return command_is_script(q->command);
}

static bool is_gathered(const struct queued *q)
{
    return command_asks_all(q->command) &&
           everywhere_now_kind(q->command, &q->request) == EVERYWHERE_GATHERED;
}

size_t transaction_frame_put_user(const struct exec *x, uint8_t *body)
{
    const struct session *s = x->session;

    if (!(s->modes & SESSION_LIMITED) || !transaction_has(s->transaction, is_script))
        return 0;
    return add_mark(x, body, 0, user_word, user_line(s->user));
}

size_t transaction_frame_put(struct exec *x, uint8_t *body)
{
    const struct transaction *t = x->session->transaction;
    size_t len = transaction_frame_put_user(x, body);

    if (body != NULL)
        expected_put(body + len, t);
    len += expected_size(t);
    if (everywhere_in_queue(t))
        len = add_mark(x, body, len, transaction_has(t, is_gathered) ? gathered_word : everywhere_word, "");
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (q->is_select || !queued_is_for_session(q))
            len = transaction_frame_add(x, body, len, &q->request);
        x->session->forwarded_lease |= q->command->leases;
    }
    return len;
}

/* ---- reading ---- */

struct slice transaction_frame_user(struct slice body)
{
    struct slice word = {0}, part;
    struct request first = {.argv = &word, .argv_max = 1};
    uint64_t asker;

    if (!peer_next_part(&body, &part) || peer_request_decode(part, &first, &asker) != PARSE_DONE ||
        first.argc != 1 || !slice_is(word, user_word))
        return (struct slice){0};
    return first.data;
}

bool transaction_frame_is_mark(const struct request *part)
{
    struct slice word = part->argv[0];

    return slice_is(word, user_word) || slice_is(word, everywhere_word) || slice_is(word, gathered_word);
}
