#include "server/net/group_io.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/net/memory.h"
#include "server/net/sending.h"
#include "server/net/turn.h"
#include "server/net/uring.h"
#include "server/net/withheld.h"

enum {
    ANSWER_MAX = 16 * 1024, /* longer replies are sent at once */
    /* A reply above this size is not copied. The worker continues with another buffer instead. */
    COPY_MAX = 8 * 1024,
    BUFFERS = 16,
    BUFFER_MAX = 64 * 1024, /* so that these buffers do not need much memory */
};

struct ahead {
    struct conn *conn;
    uint8_t *data;
    ssize_t came;
};

struct answer {
    struct conn *conn; /* NULL: group_io_settle() has already handled it */
    const uint8_t *data;
    size_t len;
    ssize_t sent;
};

struct group_io {
    struct loop_group group; /* must be the first member, because the loop passes a pointer to it */
    struct worker *worker;
    struct uring *uring;
    bool open;       /* replies may wait for those of other connections */
    uint8_t *copies; /* of the replies */
    size_t copied;   /* bytes */
    uint32_t used;   /* of `copies`; see memory_use_buffer() */
    /* The first `lent` buffers contain replies that wait. The others are free */
    struct {
        uint8_t *data;
        size_t cap;
    } buffers[BUFFERS];
    unsigned lent;
    struct ahead ahead[LOOP_GROUP];
    struct answer answers[LOOP_GROUP];
    unsigned ahead_len, answers_len, answers_sent;
};

/* ---- reading ---- */

void group_io_read(struct group_io *io, struct conn *c, uint8_t *to)
{
    io->ahead[io->ahead_len++] = (struct ahead){.conn = c, .data = to};
}

/* Reads from all these sockets with one system call, and then handles what has arrived. */
static void read_all(struct group_io *io)
{
    for (unsigned i = 0; i < io->ahead_len; i++) {
        struct ahead *a = &io->ahead[i];

        uring_receive(io->uring, a->conn->session.fd, a->data, WORKER_STAGE_BYTES, &a->came);
    }
    uring_make(io->uring);
    for (unsigned i = 0; i < io->ahead_len; i++)
        turn_read_ahead(io->ahead[i].conn, io->ahead[i].data, io->ahead[i].came);
    io->ahead_len = 0;
}

/* ---- answering ---- */

static bool may_wait(const struct conn *c, const struct out *out)
{
    return !c->answered && !withheld_waits(c) && c->tls == NULL && !conn_is_link(c) && c->pending.cap == 0 &&
           c->pending.pins_cap == 0 && !out->failed && out->pins_len == 0 && out->len > 0 &&
           out->len <= ANSWER_MAX && !c->worker->last_call && !c->worker->finishing && !c->finishing;
}

/* Returns true if the reply is not copied. */
static bool is_lent(const struct out *out)
{
    return out->len > COPY_MAX && out->cap <= BUFFER_MAX;
}

/* Makes room for a reply. If there is none, the replies that wait are sent now. Returns false if a client
 * does not accept its whole reply, because the rest of it is still needed. */
static bool make_room(struct group_io *io, const struct out *out)
{
    if (is_lent(out) ? io->lent < BUFFERS : io->copied + out->len <= GROUP_IO_COPIES_BYTES)
        return true;
    group_io_send(io);
    for (unsigned i = 0; i < io->answers_len; i++) {
        if (io->answers[i].sent != (ssize_t)io->answers[i].len)
            return false;
    }
    io->copied = io->lent = 0;
    return true;
}

/* Moves the reply out of the worker's `out`. Returns where it is now. */
static const uint8_t *take_reply(struct group_io *io, struct out *out)
{
    uint8_t *data = out->data;
    size_t cap = out->cap;

    if (!is_lent(out)) {
        data = memcpy(io->copies + io->copied, data, out->len);
        io->copied += out->len;
        memory_use_buffer(io->worker->server, &io->used, io->copied);
        return data;
    }
    out->data = io->buffers[io->lent].data;
    out->cap = io->buffers[io->lent].cap;
    io->buffers[io->lent].data = data;
    io->buffers[io->lent++].cap = cap;
    return data;
}

bool group_io_answer(struct conn *c)
{
    struct worker *w = c->worker;
    struct group_io *io = w->group_io;
    size_t len = w->out.len;

    /* There can be more than LOOP_GROUP replies, because one client's request may also cause replies to other
     * clients. */
    if (io == NULL || !io->open || io->answers_len == LOOP_GROUP || !may_wait(c, &w->out) ||
        !make_room(io, &w->out))
        return false;
    io->answers[io->answers_len++] = (struct answer){.conn = c, .data = take_reply(io, &w->out), .len = len};
    c->answered = true;
    out_clear(&w->out, WORKER_OUT_KEPT);
    return true;
}

void group_io_send(struct group_io *io)
{
    unsigned waiting = io != NULL ? io->answers_len - io->answers_sent : 0;

    if (waiting == 0)
        return;
    for (; io->answers_sent < io->answers_len; io->answers_sent++) {
        struct answer *a = &io->answers[io->answers_sent];

        if (waiting == 1) {
            a->sent = send(a->conn->session.fd, a->data, a->len, MSG_NOSIGNAL);
            a->sent = a->sent < 0 ? -errno : a->sent;
        } else {
            uring_send(io->uring, a->conn->session.fd, a->data, a->len, &a->sent);
        }
    }
    if (waiting > 1)
        uring_make(io->uring);
}

static void count_sent(const struct group_io *io, const struct answer *a)
{
    if (a->sent > 0)
        counter_add(io->worker->exec.counters, net_output_bytes, (uint64_t)a->sent);
}

static void count_for_client(const struct answer *a)
{
    if (a->sent > 0)
        session_count(&a->conn->session.bytes_out, (uint64_t)a->sent);
}

/* Returns false if the client has disconnected. */
static bool keep_rest(const struct answer *a)
{
    size_t sent = a->sent > 0 ? (size_t)a->sent : 0;

    if (a->sent < 0 && a->sent != -EAGAIN && a->sent != -EINTR)
        return false;
    return sent == a->len || conn_keep_unsent(a->conn, a->data + sent, a->len - sent);
}

bool group_io_settle(struct conn *c)
{
    struct group_io *io = c->worker->group_io;
    struct answer *a = io->answers;

    group_io_send(io);
    while (a->conn != c)
        a++;
    c->answered = false;
    count_for_client(a);
    bool alive = keep_rest(a);
    a->conn = NULL;
    /* Reuse the last place, because the client may get more replies in the same turn. */
    if (a == &io->answers[io->answers_len - 1]) {
        count_sent(io, a);
        io->answers_sent = --io->answers_len;
        if (a->data + a->len == io->copies + io->copied)
            io->copied -= a->len;
    }
    return alive;
}

/* Sends all replies with one system call. Connections whose replies did not fit into the socket continue by
 * themselves. */
static void end_group(struct group_io *io)
{
    group_io_send(io);
    for (unsigned i = 0; i < io->answers_len; i++) {
        const struct answer *a = &io->answers[i];

        count_sent(io, a);
        if (a->conn == NULL)
            continue;
        a->conn->answered = false;
        count_for_client(a);
        /* the client reads slowly, or has disconnected */
        if (__builtin_expect(a->sent != (ssize_t)a->len, 0))
            turn_go_on(a->conn, keep_rest(a));
    }
    io->answers_len = io->answers_sent = 0;
    io->copied = io->lent = 0;
}

void group_io_wake(struct group_io *io)
{
    if (io == NULL)
        return;
    if (io->answers_len == LOOP_GROUP)
        end_group(io);
    io->open = true;
}

void group_io_end(struct group_io *io)
{
    if (io == NULL)
        return;
    io->open = false;
    if (io->answers_len > 0)
        end_group(io);
}

/* ---- creating and freeing ---- */

static void after_round(struct loop_group *group, enum loop_round round)
{
    struct group_io *io = (struct group_io *)group;

    io->open = round != LOOP_TOLD;
    if (round == LOOP_FIRST && io->ahead_len > 0)
        read_all(io);
    else if (round == LOOP_TOLD && io->answers_len > 0)
        end_group(io);
}

struct group_io *group_io_new(struct worker *w)
{
    struct group_io *io = calloc(1, sizeof *io);

    if (io == NULL || (io->copies = malloc(GROUP_IO_COPIES_BYTES)) == NULL ||
        (io->uring = uring_new(LOOP_GROUP)) == NULL) {
        group_io_free(&io);
        return NULL;
    }
    io->worker = w;
    io->group.after = after_round;
    loop_watch_groups(w->loop, &io->group);
    return io;
}

void group_io_free(struct group_io **io)
{
    if (*io == NULL)
        return;
    uring_free(&(*io)->uring);
    free((*io)->copies);
    for (unsigned i = 0; i < BUFFERS; i++)
        free((*io)->buffers[i].data);
    free(*io);
    *io = NULL;
}
