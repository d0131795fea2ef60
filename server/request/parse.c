#include "server/base/check.h"
#include "server/request/parse.h"

#include <stdlib.h>

#include "server/command/memcache/lines.h"
#include "server/command/memcache/memcache.h"
#include "server/nodes/control/routes.h"
#include "server/sentinel/sentinel.h"
#include "server/store/key_copy.h"

enum {
    WORDS_FIRST = 1024,
    WORDS_EXTENDED = 8 * 1024,
    WORDS_KEPT = 16 * 1024,
    WORDS_MAX = RESP_ARGS_MAX, /* the most words of a request, for all protocols */
};

struct batch *batch_new(unsigned cap)
{
    struct batch *b = calloc(1, sizeof *b + cap * sizeof *b->entries);

    if (b == NULL || (b->words = malloc(WORDS_FIRST * sizeof *b->words)) == NULL) {
        free(b);
        return NULL;
    }
    b->cap = cap;
    b->words_cap = WORDS_FIRST;
    return b;
}

void batch_free(struct batch **batch)
{
    if (*batch == NULL)
        return;
    free((*batch)->words);
    free((*batch)->line);
    free((*batch)->asked);
    free(*batch);
    *batch = NULL;
}

static bool words_resize(struct batch *b, uint32_t cap)
{
    struct slice *words = realloc(b->words, cap * sizeof *words);

    if (words == NULL)
        return false;
    b->words = words;
    b->words_cap = cap;
    return true;
}

void batch_trim(struct batch *b)
{
    if (b->words_cap > WORDS_KEPT)
        words_resize(b, WORDS_FIRST);
    free(b->line);
    b->line = NULL;
    b->line_cap = 0;
}

/* ---- parsing ---- */

/* Returns the longest word that this worker accepts now. The memory that this request already uses was
 * allowed before, so it is added to the limit. */
static size_t longest_kept(const struct worker *w, const struct dispatch_input *in)
{
    size_t most = w->exec.options->max_item_size;

    if (in->blob == NULL || w->request_max >= most)
        return w->request_max;
    return w->request_max + in->blob->capacity < most ? w->request_max + in->blob->capacity : most;
}

static inline enum parse_status parse_one(struct dispatch_input *in, const struct resp_limits *limits,
                                          struct request *rq, size_t at, size_t *consumed)
{
    if (in->session->dialect == DIALECT_RESP)
        return resp_parse(&in->parser->resp, limits, in->data + at, in->len - at, rq, consumed);
    if (in->session->binary)
        return binary_parse(&in->parser->binary, limits->bulk_keep, in->data + at, in->len - at, rq,
                            consumed);
    return memcache_parse(&in->parser->memcache, limits->bulk_keep, in->data + at, in->len - at, rq,
                          consumed);
}

/* Returns true if the request needs a batch of its own. This has two reasons. The quotes of an inline request
 * are removed in place, so it could not be parsed again if the batch ended early. And what a client may send
 * before it has logged in depends on the reply to the request before. */
static bool must_be_alone(const struct dispatch_input *in, size_t at)
{
    return in->session->dialect == DIALECT_RESP && (in->data[at] != '*' || !in->session->authenticated);
}

/* Copies an inline request. If it has to wait, it is parsed again later, but parsing removes its quotes in
 * place. */
static bool keep_line(struct batch *b, const struct dispatch_input *in)
{
    const uint8_t *from = in->data + b->end, *end;
    size_t most = in->len - b->end < RESP_INLINE_MAX ? in->len - b->end : RESP_INLINE_MAX;

    b->line_len = 0;
    if ((end = memchr(from, '\n', most)) == NULL)
        return true;
    b->line_at = b->end;
    b->line_len = (size_t)(end - from);
    if (b->line_len > b->line_cap) {
        uint8_t *line = realloc(b->line, b->line_len);

        if (line == NULL)
            return false;
        b->line = line;
        b->line_cap = b->line_len;
    }
    if (b->line_len > 0)
        memcpy(b->line, from, b->line_len);
    return true;
}

bool batch_make_room(struct batch *b, uint32_t words)
{
    uint32_t cap = b->words_cap * 2;

    if (b->len > 0)
        return true;
    return words_resize(b, words > cap ? words : cap);
}

/* Adds the next request to the batch if it has the same command as the last one, as in most pipelines. */
static inline bool add_next(struct batch *b, const struct dispatch_input *in,
                            const struct resp_limits *limits)
{
    struct entry *e = &b->entries[b->len];
    size_t begin = b->end, size;

    e->request.argv = b->words + b->words_len;
    e->request.argv_max = b->words_cap - b->words_len;
    size = resp_parse_next(limits, &e[-1].request, in->data + begin, in->len - begin, &e->request);
    if (size == 0)
        return false;
    e->status = PARSE_DONE;
    e->repeats = true;
    e->begin = begin;
    e->end = b->end = begin + size;
    b->words_len += e->request.argc;
    b->len++;
    return true;
}

/* Appends the next requests to the batch, until it has `most`. Returns false if memory is short. */
static inline __attribute__((always_inline)) bool parse_some(struct worker *w, struct dispatch_input *in,
                                                             unsigned most)
{
    struct batch *b = w->batch;
    /* A request that changes whether the client is logged in has a batch of its own. */
    const struct resp_limits limits = {.bulk_max = option_live(w->exec.options, proto_max_bulk_len),
                                       .bulk_keep = longest_kept(w, in),
                                       .stranger = !in->session->authenticated,
                                       .stranger_args_max =
                                           in->session->knows_sentinel ? SENTINEL_WORDS_MAX : 0};
    bool resp = in->session->dialect == DIALECT_RESP;

    while (b->len < most && b->end < in->len) {
        struct entry *e = &b->entries[b->len];
        size_t consumed = 0;
        bool alone;

        if (resp && b->len > 0 && add_next(b, in, &limits))
            continue;
        alone = must_be_alone(in, b->end);
        if (alone && b->len > 0)
            break;
        if (alone && in->data[b->end] != '*' && !keep_line(b, in))
            return false;
        e->request =
            (struct request){.argv = b->words + b->words_len, .argv_max = b->words_cap - b->words_len};
        e->begin = b->end;
        e->repeats = false;
        e->status = parse_one(in, &limits, &e->request, b->end, &consumed);
        b->end += consumed;
        switch (e->status) {
        case PARSE_NOTHING: continue;
        case PARSE_DONE: break;
        case PARSE_REFUSED:
            if (in->session->dialect == DIALECT_RESP) {
                e->refused = in->parser->resp.refused;
                e->begun = (struct slice){in->data + b->end - consumed, consumed};
                break;
            }
            if (in->session->binary)
                break;
            e->error = in->parser->memcache.error;
            e->silent = in->parser->memcache.silent;
            e->too_large = in->parser->memcache.too_large;
            break;
        case PARSE_ARGV_FULL:
            b->lacks_words = b->len > 0 && b->cap > BATCH && b->words_cap < WORDS_EXTENDED;
            if (b->len > 0)
                return true; /* execute this batch first, then parse the rest */
            /* Memcached itself has no limit for the number of keys in a line. */
            if (e->request.argc > WORDS_MAX) {
                in->parser->memcache.error = "CLIENT_ERROR too many keys";
                b->status = PARSE_BROKEN;
                return true;
            }
            if (!batch_make_room(b, e->request.argc))
                return false;
            continue;
        case PARSE_MORE:
        case PARSE_BROKEN: b->status = e->status; return true;
        }
        e->end = b->end;
        b->words_len += e->request.argc;
        b->len++;
        /* The parser may still have to skip the rest of the refused request, so it must not go back. */
        if (alone || e->status == PARSE_REFUSED)
            break;
    }
    if (b->status == PARSE_DONE && b->end == in->len)
        b->status = PARSE_MORE;
    return true;
}

/* ---- prefetching ---- */

/* In a pipeline, nearly all requests have the same command, so it need not be looked up again. */
static inline bool has_command_of(const struct session *session, const struct entry *e,
                                  const struct entry *before)
{
    return e->repeats || (before->command != NULL && e->status == PARSE_DONE && e->request.argc > 0 &&
                          !session->binary && slice_equals(e->request.argv[0], before->request.argv[0]));
}

/* Returns the command of a request. `before` is the previous request, or NULL. */
static inline const struct command *command_of(const struct session *session, const struct entry *e,
                                               const struct entry *before)
{
    if (before != NULL && has_command_of(session, e, before))
        return before->command;
    if (session->dialect == DIALECT_RESP)
        return e->status == PARSE_REFUSED ? NULL : command_find(e->request.argv[0]);
    if (session->binary)
        return binary_command(&e->request);
    return e->request.argc > 0 ? memcache_command(e->request.argv[0]) : NULL;
}

/* `db` is the store's number of the session's database. */
static inline __attribute__((always_inline)) void find(struct worker *w, const struct session *session,
                                                       uint8_t db, struct entry *e,
                                                       const struct entry *before, bool ahead)
{
    const struct command *command = e->command = command_of(session, e, before);
    uint32_t first = command != NULL && command->first_key > 0 ? (uint32_t)command->first_key : UINT32_MAX;

    e->slot = 0;
    if (first >= e->request.argc ||
        e->request.argv[first].len > (session->dialect == DIALECT_RESP ? STORE_KEY_MAX : MEMCACHE_KEY_MAX)) {
        e->key = (struct key){0};
        return;
    }
    key_copy(&e->key, store_key_in(w->exec.store, db, e->request.argv[first]));
    if (ahead)
        store_prefetch_bucket(w->exec.store, e->key.hash);
}

void entry_find(struct worker *w, const struct session *session, struct entry *e, const struct entry *before,
                bool ahead)
{
    find(w, session, server_db(w->server, session->db), e, before, ahead);
}

static bool is_here(const struct routes *routes, struct entry *e)
{
    return e->key.data != NULL && (routes == NULL || routes_holder(routes, entry_slot(e)) == ROUTE_HERE);
}

/* In a cluster, prefetches only what this node has. The routes may be slightly out of date here. */
static void __attribute__((noinline)) prefetch_here(struct worker *w, struct entry *entries, unsigned len)
{
    const struct routes *routes = w->routes.routes;
    struct key here[BATCH];
    unsigned n = 0;

    CHECK(len <= BATCH);
    for (unsigned i = 0; i < len; i++) {
        if (!is_here(routes, &entries[i]))
            continue;
        here[n++] = entries[i].key;
        store_prefetch_bucket(w->exec.store, entries[i].key.hash);
    }
    if (n > 0) /* in one call, because each call waits for its first item */
        store_prefetch_items(w->exec.local, here, sizeof *here, n);
}

bool batch_fill(struct worker *w, struct dispatch_input *in)
{
    struct batch *b = w->batch;
    uint8_t db = server_db(w->server, in->session->db);
    const struct entry *before = NULL;
    bool ahead;

    if (__builtin_expect(b->lacks_words, 0) && b->words_cap < WORDS_EXTENDED)
        (void)words_resize(b, WORDS_EXTENDED);
    b->lacks_words = false;
    b->input = in;
    b->len = b->loaded = 0;
    b->words_len = 0;
    b->line_len = 0;
    b->status = PARSE_DONE;
    if (!parse_some(w, in, BATCH))
        return false;
    /* If there is only one request, prefetching would not help, because the memory is needed at once. */
    ahead = b->len > 1 && w->links == NULL;
    for (struct entry *e = b->entries; e < b->entries + b->len; e++) {
        find(w, in->session, db, e, before, ahead);
        before = e;
    }
    if (ahead)
        store_prefetch_items(w->exec.local, &b->entries[0].key, sizeof b->entries[0], b->len);
    else if (b->len > 1)
        prefetch_here(w, b->entries, b->len);
    return true;
}

bool batch_extend(struct worker *w)
{
    struct batch *b = w->batch;
    const struct session *s = b->input->session;
    uint8_t db = server_db(w->server, s->db);
    unsigned len = b->len;

    CHECK(s == w->exec.session && len > 0);
    if (b->status != PARSE_DONE || b->line_len > 0 || b->entries[len - 1].status != PARSE_DONE)
        return false;
    /* only an empty batch allocates memory */
    (void)parse_some(w, b->input, len + BATCH < b->cap ? len + BATCH : b->cap);
    for (struct entry *e = b->entries + len; e < b->entries + b->len; e++)
        find(w, s, db, e, e - 1, false);
    prefetch_here(w, b->entries + len, b->len - len);
    return b->len > len;
}

/* ---- looking ahead ---- */

/* Finds `hello` in `*2 $3 GET $5 hello`. Ignores commands with ten or more letters, because these are
 * rare. */
static struct slice guess_resp_key(const uint8_t *data, size_t len)
{
    size_t at, size = 0;

    if (len < 8 || data[0] != '*' || data[4] != '$' || data[6] != '\r' || (uint8_t)(data[5] - '0') > 9)
        return (struct slice){0};
    at = 8 + (size_t)(data[5] - '0') + 2;
    if (at >= len || data[at] != '$')
        return (struct slice){0};
    for (at++; at < len && (uint8_t)(data[at] - '0') <= 9; at++)
        size = size * 10 + (size_t)(data[at] - '0');
    at += 2;
    return at < len && size <= len - at ? (struct slice){data + at, size} : (struct slice){0};
}

/* Finds `hello` in `get hello`. */
static struct slice guess_line_key(const uint8_t *data, size_t len)
{
    const uint8_t *from = memchr(data, ' ', len), *end, *space;

    if (from == NULL)
        return (struct slice){0};
    from++;
    if ((end = memchr(from, '\r', (size_t)(data + len - from))) == NULL)
        return (struct slice){0};
    space = memchr(from, ' ', (size_t)(end - from));
    return (struct slice){from, (size_t)((space != NULL ? space : end) - from)};
}

static struct slice guess_key(enum dialect dialect, const uint8_t *data, size_t len)
{
    switch (dialect) {
    case DIALECT_RESP: return guess_resp_key(data, len);
    case DIALECT_MEMCACHE: return guess_line_key(data, len);
    case DIALECT_PEER: break;
    }
    return (struct slice){0};
}

uint64_t dispatch_look_ahead(struct worker *w, const struct session *session, const uint8_t *data, size_t len)
{
    struct slice name = guess_key(session->dialect, data, len);
    struct store *store = w->exec.store;
    uint64_t hash;

    if (name.len == 0 || name.len > STORE_KEY_MAX)
        return 0;
    hash = store_key_in(store, server_db(w->server, session->db), name).hash;
    store_prefetch_bucket(store, hash);
    return hash;
}

void batch_check(const struct batch *b, size_t input)
{
    size_t at = 0;
    uint32_t words = 0;

    CHECK(b->len <= BATCH && b->words_len <= b->words_cap && b->end <= input);
    for (unsigned i = 0; i < b->len; i++) {
        const struct entry *e = &b->entries[i];

        CHECK(e->status == PARSE_DONE || e->status == PARSE_REFUSED);
        CHECK(e->begin >= at && e->end >= e->begin && e->end <= b->end);
        CHECK(e->status == PARSE_REFUSED || e->request.argc > 0);
        at = e->end;
        words += e->status == PARSE_DONE ? e->request.argc : 0;
    }
    CHECK(words <= b->words_len);
}
