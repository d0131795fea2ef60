/* backup_tool.c - reads the frames of all nodes side by side (journal/backup_stream.c), until it has found
 * cuts that fit together (journal/backup_cut.h). */
#include "server/tool/backup_tool.h"

#include <errno.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/journal/backup.h"
#include "server/journal/backup_file.h"
#include "server/tool/node_list.h"

enum {
    ANSWER_S = 20,
    SETTLE_MS = 15 * 1000, /* for so long, the program looks for cuts that fit */
    FIRST_PAUSE_MS = 50,   /* it doubles with each attempt */
    REST_PAUSES = 4,       /* between two attempts, clients have so many times the pause */
    FEW_BYTES = 256 * 1024,
    REST_US = 2000, /* after a round with few bytes, so that frames are not tiny */
};

struct source {
    struct node node;
    struct frame_writer own, *writer; /* the first node writes to the backup itself */
    struct backup_cut first, cut;
    enum backup_phase phase;
    uint64_t walked;
    unsigned awaited; /* replies */
};

struct backing {
    struct listed_members members;
    struct source *all, *end;
    struct backup_file file;
    uint64_t keys, bytes;
    bool is_quiet, has_line; /* a line of progress on a terminal has no end yet */
    int64_t shown_ms;
    char why[2 * VALUE_MAX];
};

static volatile sig_atomic_t is_interrupted;

/* Notes the first cause of a failure. Returns false. */
__attribute__((format(printf, 2, 3))) static bool fail(struct backing *b, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (b->why[0] == '\0')
        vsnprintf(b->why, sizeof b->why, format, args);
    va_end(args);
    return false;
}

static bool is_written(struct backing *b, const char *why)
{
    return why == NULL || fail(b, "cannot write %s: %s", LOG_STRING(b->file.path), why);
}

/* ---- talking to the nodes ---- */

static bool is_connected(const struct source *s)
{
    return s->node.link != NULL && s->node.link->err == 0;
}

/* Does not wait for the reply, so that all nodes work at the same time. `argument` may be NULL. */
static void send_to(struct source *s, const char *word, const char *argument)
{
    int is_sent = 0;

    redisAppendCommandArgv(s->node.link, argument != NULL ? 4 : 3,
                           (const char *[]){"CORRAL", "BACKUP", word, argument}, NULL);
    while (!is_sent && redisBufferWrite(s->node.link, &is_sent) == REDIS_OK)
        ;
    s->awaited++;
}

static void send_to_all(struct backing *b, const char *word, const char *argument)
{
    for (struct source *s = b->all; s < b->end; s++)
        send_to(s, word, argument);
}

/* Returns NULL after a failure. */
static redisReply *receive(struct backing *b, struct source *s, int type)
{
    const char *name = node_label(&s->node);
    redisReply *reply = NULL;

    s->awaited--;
    if (redisGetReply(s->node.link, (void **)&reply) != REDIS_OK)
        fail(b, "the node %s does not answer any more: %s", name, s->node.link->errstr);
    else if (reply->type == REDIS_REPLY_ERROR)
        fail(b, "the node %s says: %s", name, LOG_STRING(reply->str));
    else if (reply->type != type)
        fail(b, "the node %s has sent an unexpected reply", name);
    else if (is_interrupted)
        fail(b, "the program was interrupted");
    else
        return reply;
    freeReplyObject(reply);
    return NULL;
}

static bool tell_all(struct backing *b, const char *word)
{
    send_to_all(b, word, NULL);
    for (struct source *s = b->all; s < b->end && b->why[0] == '\0'; s++)
        freeReplyObject(receive(b, s, REDIS_REPLY_STATUS));
    return b->why[0] == '\0';
}

static bool receive_cut(struct backing *b, struct source *s)
{
    redisReply *reply = receive(b, s, REDIS_REPLY_STRING);
    bool is_valid =
        reply != NULL && backup_cut_read((struct slice){(uint8_t *)reply->str, reply->len}, &s->cut);

    freeReplyObject(reply);
    return is_valid || fail(b, "the node %s has sent an unexpected reply", node_label(&s->node));
}

/* ---- beginning ---- */

static bool has_failed(const struct listed_member *m)
{
    const char *flag = strstr(m->flags, "fail");

    return flag != NULL && flag[4] != '?';
}

static bool list_members(struct backing *b, struct node *node)
{
    redisReply *reply = ask_openly(node, 2, (const char *[]){"CLUSTER", "NODES"});

    if (reply->type != REDIS_REPLY_ERROR)
        b->members = members_ask_named(node, SLOTS);
    else if (strstr(reply->str, "cluster support disabled") == NULL)
        fail(b, "the node %s says: %s", node_label(node), LOG_STRING(reply->str));
    freeReplyObject(reply);
    return b->why[0] == '\0';
}

/* A node that was declared dead has no slots any more. The program connects to all others, even after a
 * failure, so that it can report the failure to them. */
static bool connect_to_all(struct backing *b, struct node *node)
{
    open_link(node);
    (void)list_members(b, node);
    if ((b->all = b->end = calloc(b->members.len + 1, sizeof *b->all)) == NULL)
        return fail(b, "%s", strerror(ENOMEM));
    (b->end++)->node = *node;
    node->link = NULL;
    for (const struct listed_member *m = b->members.all; m < b->members.all + b->members.len; m++) {
        if (member_is_asked(m) || has_failed(m))
            continue;
        b->end->node = member_node(m, node->password);
        if (try_link(&b->end->node)) {
            b->end++;
            continue;
        }
        fail(b, "the node %s does not answer: %s", m->label,
             b->end->node.link != NULL ? b->end->node.link->errstr : strerror(ENOMEM));
        redisFree(b->end->node.link);
    }
    for (struct source *s = b->all; s < b->end; s++) {
        s->own.fd = -1;
        redisSetTimeout(s->node.link, (struct timeval){.tv_sec = ANSWER_S});
    }
    return b->why[0] == '\0';
}

static bool begin(struct backing *b, const char *path)
{
    if (!is_written(b, backup_file_create(&b->file, path, "choose another name")))
        return false;
    for (struct source *s = b->all; s < b->end; s++) {
        s->writer = s == b->all ? &b->file.writer : &s->own;
        if (s != b->all && !frame_writer_create_unnamed(&s->own, &b->file.writer))
            return is_written(b, strerror(errno));
    }
    send_to_all(b, "BEGIN", NULL);
    for (struct source *s = b->all; s < b->end; s++) {
        if (!receive_cut(b, s))
            return false;
        s->first = s->cut;
        b->keys += s->cut.keys;
    }
    return true;
}

/* ---- reading ---- */

static void show_progress(struct backing *b)
{
    bool is_terminal = isatty(STDERR_FILENO);
    int64_t now_ms = clock_steady().ms;
    uint64_t walked = 0;
    char size[VALUE_MAX];

    if (b->is_quiet || now_ms - b->shown_ms < (is_terminal ? 500 : 5000))
        return;
    for (struct source *s = b->all; s < b->end; s++)
        walked += s->walked;
    human((double)b->bytes, size);
    fprintf(stderr, "%s%llu of about %llu keys and %s were read%s", is_terminal ? "\r" : "",
            (unsigned long long)walked, (unsigned long long)(walked > b->keys ? walked : b->keys), size,
            is_terminal ? "\033[K" : "\n");
    b->has_line = is_terminal;
    b->shown_ms = now_ms;
}

static bool take_frames(struct backing *b, struct source *s, const redisReply *reply)
{
    if (reply->elements < 2 || reply->element[0]->type != REDIS_REPLY_INTEGER ||
        (unsigned long long)reply->element[0]->integer > BACKUP_COMPLETE)
        return fail(b, "the node %s has sent an unexpected reply", node_label(&s->node));
    s->phase = (enum backup_phase)reply->element[0]->integer;
    s->walked = (uint64_t)reply->element[1]->integer;
    for (size_t i = 2; i < reply->elements; i++) {
        struct iovec frame = {reply->element[i]->str, reply->element[i]->len};

        if (!frame_writer_append(s->writer, FILE_FRAME_RECORDS, &frame, 1))
            return is_written(b, strerror(errno));
        b->bytes += frame.iov_len;
    }
    return true;
}

static bool read_round(struct backing *b)
{
    for (struct source *s = b->all; s < b->end; s++) {
        if (s->phase != BACKUP_COMPLETE)
            send_to(s, "READ", NULL);
    }
    for (struct source *s = b->all; s < b->end && b->why[0] == '\0'; s++) {
        redisReply *reply = s->awaited > 0 ? receive(b, s, REDIS_REPLY_ARRAY) : NULL;

        if (reply != NULL)
            (void)take_frames(b, s, reply);
        freeReplyObject(reply);
    }
    return b->why[0] == '\0';
}

/* Reads until all nodes have reached this phase, and at least until this time. */
static bool read_until(struct backing *b, enum backup_phase phase, int64_t until_ms)
{
    for (;;) {
        uint64_t before = b->bytes;
        bool is_reached = true;

        if (!read_round(b))
            return false;
        show_progress(b);
        for (struct source *s = b->all; s < b->end; s++)
            is_reached &= s->phase >= phase;
        if (is_reached && clock_steady().ms >= until_ms)
            return true;
        if (b->bytes - before < FEW_BYTES)
            usleep(REST_US);
    }
}

/* ---- cutting ---- */

/* Returns NULL, or why the slots are not ready for a cut. No pause of the clients would change this. */
static const char *why_unsettled(const struct backup_coverage *c)
{
    if (c->slots < SLOTS)
        return "some slots are not at the nodes that were asked, because a node has joined, left or failed";
    if (c->has_overlap || (c->flags & (CUT_PULLS | CUT_LEFTOVERS)))
        return "keys are still moving between nodes, because a node has joined, left or failed";
    return c->flags & CUT_RULES_CHANGE ? "the option keep is changing" : NULL;
}

/* Takes one round of cuts. `agrees` says whether they are the same as the previous ones. */
static bool cut_round(struct backing *b, int64_t pause_ms, struct backup_coverage *coverage, bool *agrees)
{
    char ms[24];

    snprintf(ms, sizeof ms, "%lld", (long long)pause_ms);
    send_to_all(b, "CUT", ms);
    *coverage = (struct backup_coverage){0};
    *agrees = true;
    for (struct source *s = b->all; s < b->end; s++) {
        struct backup_cut before = s->cut;

        if (!receive_cut(b, s))
            return false;
        if (s->cut.losses > s->first.losses)
            return fail(b, "the cluster has lost keys meanwhile; see corral losses");
        *agrees &= backup_cuts_agree(&before, &s->cut);
        backup_coverage_add(coverage, &s->cut);
    }
    return true;
}

/* Sets `why` to NULL if the last cuts fit together. Only one round asks for a pause, so that it cannot get
 * longer. A single node needs none, because each of its cuts shows one moment. */
static bool try_to_cut(struct backing *b, int64_t pause_ms, const char **why)
{
    struct backup_coverage c;
    int64_t until_ms;
    bool agrees;

    if (!cut_round(b, 0, &c, &agrees))
        return false;
    if ((*why = why_unsettled(&c)) != NULL || (c.parts == 1 && c.imbalance == 0))
        return true;
    until_ms = clock_steady().ms + pause_ms;
    for (;; pause_ms = 0) {
        if (!cut_round(b, pause_ms, &c, &agrees))
            return false;
        if ((*why = why_unsettled(&c)) != NULL)
            return true;
        *why =
            c.imbalance != 0
                ? "keys stay on their way to the joint node or back, or the nodes differ in the option keep"
            : !agrees || (c.flags & CUT_SPLITS)
                ? "the kept keys keep changing, although their clients are paused"
                : NULL;
        if (*why == NULL || (pause_ms == 0 && clock_steady().ms >= until_ms))
            return true;
        if (pause_ms == 0)
            usleep(REST_US / 4);
    }
}

static bool cut(struct backing *b)
{
    int64_t until_ms = clock_steady().ms + SETTLE_MS, pause_ms = FIRST_PAUSE_MS;
    const char *why;

    for (;;) {
        int64_t began_ms = clock_steady().ms, took_ms;

        if (!try_to_cut(b, pause_ms, &why) || !tell_all(b, why == NULL ? "FINISH" : "RESUME"))
            return false;
        if (why == NULL)
            return true;
        if (clock_steady().ms >= until_ms)
            return fail(b, "%s", why);
        took_ms = clock_steady().ms - began_ms;
        if (!read_until(b, BACKUP_WALKED,
                        clock_steady().ms + REST_PAUSES * (took_ms >= pause_ms ? pause_ms : FIRST_PAUSE_MS)))
            return false;
        if (took_ms >= pause_ms)
            pause_ms = 2 * pause_ms < BACKUP_PAUSE_MAX_MS ? 2 * pause_ms : BACKUP_PAUSE_MAX_MS;
    }
}

/* ---- ending ---- */

static bool join_parts(struct backing *b)
{
    for (struct source *s = b->all; s < b->end; s++) {
        if (s != b->all && !frame_writer_copy(&b->file.writer, &s->own))
            return is_written(b, strerror(errno));
        frame_writer_close(&s->own);
        if (!is_written(b, backup_file_end_part(&b->file, &s->cut)))
            return false;
    }
    return is_interrupted ? fail(b, "the program was interrupted")
                          : is_written(b, backup_file_publish(&b->file));
}

/* Returns true if the node has got the result. It first answers what it was asked before a failure. */
static bool report_to(struct backing *b, struct source *s)
{
    bool has_got = false;

    if (is_connected(s))
        send_to(s, b->why[0] == '\0' ? "DONE" : "FAILED", b->why[0] == '\0' ? NULL : b->why);
    for (redisReply *reply;
         s->awaited > 0 && is_connected(s) && redisGetReply(s->node.link, (void **)&reply) == REDIS_OK;) {
        has_got = --s->awaited == 0 && reply->type != REDIS_REPLY_ERROR;
        freeReplyObject(reply);
    }
    redisFree(s->node.link);
    s->node.link = NULL;
    s->awaited = 0;
    return has_got;
}

static void report(struct backing *b)
{
    char size[VALUE_MAX];

    if (b->has_line)
        fputs("\r\033[K", stderr);
    for (struct source *s = b->all; s < b->end; s++) {
        if (report_to(b, s) || b->why[0] != '\0')
            continue;
        (void)try_link(&s->node);
        if (!report_to(b, s))
            fprintf(stderr, "corral: the node %s does not know that the backup has succeeded\n",
                    node_label(&s->node));
    }
    for (size_t i = 0; i < sizeof b->file.moved / sizeof *b->file.moved; i++) {
        if (b->file.moved[i].reason != NULL)
            fprintf(stderr, "corral: the previous backup was set aside as %s, because %s\n",
                    LOG_STRING(b->file.moved[i].path), b->file.moved[i].reason);
    }
    human((double)b->file.writer.size, size);
    if (b->why[0] != '\0')
        fprintf(stderr, "corral: the backup has failed: %s\n", b->why);
    else
        printf("%llu keys of %zu nodes were written to %s (%s)\n", (unsigned long long)b->file.coverage.keys,
               b->file.coverage.parts, LOG_STRING(b->file.path), size);
}

static void interrupt(int number)
{
    is_interrupted = 1;
    signal(number, SIG_DFL);
}

int do_backup(struct node *node, const struct args *args)
{
    static struct backing backing = {.file.writer.fd = -1};
    struct backing *b = &backing;
    const char *path = args->words[0];

    if (path[0] == '\0')
        return WRONG_ARGUMENTS;
    b->is_quiet = args->backup_quiet.is_set;
    if (fnmatch("*.rdb", path, 0) == 0 || fnmatch("*.aof", path, 0) == 0) {
        fprintf(stderr,
                "corral: backup: Redis would take this file for its own, and refuse to start. Choose a "
                "name that ends in .corral\n");
        return 1;
    }
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
    signal(SIGINT, interrupt);
    signal(SIGTERM, interrupt);
    b->shown_ms = clock_steady().ms;
    if (connect_to_all(b, node) && begin(b, path) && read_until(b, BACKUP_WALKED, 0) && cut(b) &&
        read_until(b, BACKUP_COMPLETE, 0))
        (void)join_parts(b);
    report(b);
    for (struct source *s = b->all; s < b->end; s++)
        frame_writer_close(&s->own);
    frame_writer_close(&b->file.writer);
    free(b->all);
    free(b->members.all);
    return b->why[0] != '\0';
}
