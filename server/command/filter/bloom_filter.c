/* bloom_filter.c - the BF.* commands: Bloom filters with the same replies as RedisBloom.
 *
 * (1) Commands that only read lock the shard no longer than it takes to find the key. They may or may not see
 *     bits that are being set at the same time. filter/image.h explains why both results are correct.
 * (2) A full filter grows during the request that adds an item. If the request adds several items, other
 *     clients may change the filter between them.
 * (3) If an item is refused, the request ends, and the reply ends with the error. The earlier items stay in
 *     the filter.
 * (4) While LOADCHUNK has not loaded the whole filter, all reads return "maybe", and no items can be
 * added. */
#include "server/command/filter/bloom_filter.h"
#include "server/command/handlers.h"
#include "server/filter/bloom.h"
#include "server/journal/core/steps.h"

/* The size of the parts that SCANDUMP returns. */
enum { PART_BYTES = 1 << 20 };

/* The parameters of a new filter. */
struct bloom_plan {
    uint64_t capacity;
    double error;
    unsigned expansion; /* 0: the filter does not grow */
};

static struct bloom_plan default_plan(const struct exec *x)
{
    return (struct bloom_plan){.capacity = (uint64_t)option_live(x->options, bf_initial_size),
                               .error = filter_default_error(x),
                               .expansion = (unsigned)option_live(x->options, bf_expansion_factor)};
}

static enum filter_made make(struct exec *x, const struct bloom_plan *plan, struct blob **blob)
{
    enum filter_made made = filter_room(x, bloom_size(plan->capacity, plan->error, plan->expansion), blob);

    if (made == FILTER_MADE)
        bloom_make((void *)(*blob)->data, plan->capacity, plan->error, plan->expansion);
    return made;
}

/* Returns false, and replies with an error, if the word is wrong. */
static bool read_expansion(struct exec *x, struct slice word, const char *wrong, unsigned *expansion)
{
    int64_t number;

    if (!slice_to_i64(word, &number))
        return reply_error(x, "%s", wrong);
    if (number < 0 || number > BLOOM_EXPANSION_MAX)
        return reply_error(x, "ERR expansion must be in the range [0, %d]", BLOOM_EXPANSION_MAX);
    *expansion = (unsigned)number;
    return true;
}

/* ---- BF.RESERVE ---- */

/* Reads EXPANSION n and NONSCALING, in any order. */
static bool read_growth(struct exec *x, const struct request *rq, struct bloom_plan *plan)
{
    bool given = false, never = false;

    for (uint32_t i = 4; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "nonscaling")) {
            never = true;
        } else if (!slice_is(rq->argv[i], "expansion")) {
            return reply_syntax_error(x);
        } else if (++i == rq->argc) {
            return reply_error(x, "ERR no expansion");
        } else if (!read_expansion(x, rq->argv[i], "ERR bad expansion", &plan->expansion)) {
            return false;
        } else {
            given = plan->expansion > 0;
        }
    }
    if (given && never)
        return reply_error(x, "Nonscaling filters cannot expand");
    plan->expansion = never ? 0 : plan->expansion;
    return true;
}

void cmd_bf_reserve(struct exec *x, struct request *rq)
{
    struct bloom_plan plan = default_plan(x);
    struct key key = exec_key(x, rq, 1);
    struct blob *blob = NULL;
    enum filter_made made;

    if (rq->argc > 7) {
        reply_wrong_arity(x, "bf.reserve");
        return;
    }
    if (!filter_read_error(x, rq->argv[2], "ERR bad error rate", &plan.error) ||
        !filter_read_capacity(x, rq->argv[3], "ERR bad capacity", &plan.capacity) ||
        !read_growth(x, rq, &plan))
        return;
    if ((made = make(x, &plan, &blob)) != FILTER_MADE)
        filter_reply_unmade(x, made);
    else
        filter_store_new(x, &key, blob);
}

/* ---- adding ---- */

static enum bloom_filter_added refused(struct bloom_refusal *refusal, enum bloom_refused why)
{
    refusal->why = why;
    return BLOOM_FILTER_REFUSED;
}

/* Creates a larger filter, without locking the shard. In the meantime, no other client can set a bit in the
 * old filter, because its last layer is full. If several clients do this at the same time, the first one
 * replaces the filter. Returns false if the filter could not grow. */
static bool grow(struct exec *x, struct store_edit *edit, bool *changed, struct bloom_refusal *refusal)
{
    struct blob *old = edit->blob, *blob = NULL;
    struct key key = edit->key;

    if (bloom_layers((const void *)old->data) == BLOOM_LAYERS_MAX) {
        counter_add(x->counters, filters_refused, 1);
        refused(refusal, BLOOM_REFUSED_LAYERS);
        return false;
    }
    if (*changed)
        store_edit_changed(edit);
    *changed = false;
    blob_pin(old);
    store_edit_end(edit);
    refusal->made = filter_room(x, bloom_grown_size((const void *)old->data), &blob);
    if (refusal->made == FILTER_MADE)
        bloom_grow((void *)blob->data, (const void *)old->data);
    store_edit_begin(x->store, x->local, &key, x->now, edit);
    refusal->found = filter_in(edit, IMAGE_BLOOM);
    refusal->status = STORE_OK;
    if (refusal->found != FILTER_FOUND)
        refused(refusal, BLOOM_REFUSED_GONE);
    else if (refusal->made != FILTER_MADE)
        refused(refusal, BLOOM_REFUSED_ROOM);
    else if (edit->blob == old && (refusal->status = filter_put(edit, blob)) != STORE_OK)
        refused(refusal, BLOOM_REFUSED_STORE);
    blob_unpin(&old);
    blob_unpin(&blob);
    return refusal->found == FILTER_FOUND && refusal->made == FILTER_MADE && refusal->status == STORE_OK;
}

enum bloom_filter_added bloom_filter_add(struct exec *x, struct store_edit *edit, uint64_t hash,
                                         bool *changed, struct bloom_refusal *refusal)
{
    struct out *steps;
    uint64_t next;

    for (;;) {
        if (bloom_is_loading(filter_bytes(edit), &next))
            return refused(refusal, BLOOM_REFUSED_LOADING);
        switch (bloom_add(filter_bytes(edit), hash)) {
        case BLOOM_NEW:
            steps = steps_of(edit);
            STEP(steps, bloom_add, hash);
            *changed = true;
            return BLOOM_FILTER_NEW;
        case BLOOM_KNOWN: return BLOOM_FILTER_KNOWN;
        case BLOOM_FULL: return refused(refusal, BLOOM_REFUSED_FULL);
        case BLOOM_NO_MEMORY:
            if (!grow(x, edit, changed, refusal))
                return BLOOM_FILTER_REFUSED;
        }
    }
}

/* Finds the filter of a key and leaves the edit open. Creates the filter if it is missing and `creates` is
 * true. Returns false if it has replied with an error. Then the edit has ended. */
static bool open_filter(struct exec *x, const struct key *key, const struct bloom_plan *plan, bool creates,
                        struct store_edit *edit)
{
    enum store_status status = STORE_OK;
    struct blob *blob = NULL;
    enum filter_found found;
    enum filter_made made;

    for (;;) {
        store_edit_begin(x->store, x->local, key, x->now, edit);
        found = filter_in(edit, IMAGE_BLOOM);
        if (found != FILTER_ABSENT || !creates || blob != NULL)
            break;
        store_edit_end(edit);
        if ((made = make(x, plan, &blob)) != FILTER_MADE)
            return filter_reply_unmade(x, made);
    }
    if (found == FILTER_ABSENT && creates && (status = filter_put(edit, blob)) == STORE_OK)
        found = FILTER_FOUND;
    blob_unpin(&blob);
    if (found == FILTER_FOUND)
        return true;
    store_edit_end(edit);
    if (status != STORE_OK)
        reply_store_refused(x, status);
    else
        filter_reply_unfound(x, found);
    return false;
}

static void reply_refusal(struct exec *x, const struct bloom_refusal *refusal)
{
    switch (refusal->why) {
    case BLOOM_REFUSED_FULL: reply_error(x, "ERR non scaling filter is full"); return;
    case BLOOM_REFUSED_LOADING: reply_error(x, "ERR filter is being loaded"); return;
    case BLOOM_REFUSED_LAYERS:
        reply_error(x, "ERR filter has all the layers it may have: %d", BLOOM_LAYERS_MAX);
        return;
    case BLOOM_REFUSED_GONE: filter_reply_unfound(x, refusal->found); return;
    case BLOOM_REFUSED_ROOM: filter_reply_unmade(x, refusal->made); return;
    case BLOOM_REFUSED_STORE: reply_store_refused(x, refusal->status); return;
    }
}

/* Adds one item, and writes its reply. Returns false if the item was refused. */
static bool add(struct exec *x, struct store_edit *edit, struct slice item, bool *changed)
{
    struct bloom_refusal refusal;

    switch (bloom_filter_add(x, edit, filter_hash(item), changed, &refusal)) {
    case BLOOM_FILTER_NEW: reply_bool(x, true); return true;
    case BLOOM_FILTER_KNOWN: reply_bool(x, false); return true;
    case BLOOM_FILTER_REFUSED: reply_refusal(x, &refusal); return false;
    }
    return false;
}

/* Adds the items from argument `first` on to the filter that open_filter() has found. */
static void add_items(struct exec *x, const struct request *rq, uint32_t first, bool several,
                      struct store_edit *edit)
{
    size_t mark = several ? reply_array_open(x) : 0;
    bool changed = false, goes_on = true;
    size_t answered = 0;

    for (uint32_t i = first; i < rq->argc && goes_on; i++, answered++)
        goes_on = add(x, edit, rq->argv[i], &changed);
    if (changed)
        store_edit_changed(edit);
    store_edit_end(edit);
    if (several)
        reply_array_close(x, mark, answered);
}

static void add_to_filter(struct exec *x, struct request *rq, bool several)
{
    struct bloom_plan plan = default_plan(x);
    struct key key = exec_key(x, rq, 1);
    struct store_edit edit;

    if (open_filter(x, &key, &plan, true, &edit))
        add_items(x, rq, 2, several, &edit);
}

void cmd_bf_add(struct exec *x, struct request *rq)
{
    add_to_filter(x, rq, false);
}

void cmd_bf_madd(struct exec *x, struct request *rq)
{
    add_to_filter(x, rq, true);
}

/* Reads the options before ITEMS. Returns the argument of the first item, or 0 if it has replied with an
 * error. */
static uint32_t read_insert(struct exec *x, const struct request *rq, struct bloom_plan *plan, bool *creates)
{
    bool never = false;

    for (uint32_t i = 2; i < rq->argc; i++) {
        struct slice word = rq->argv[i];

        if (slice_is(word, "items")) {
            plan->expansion = never ? 0 : plan->expansion;
            if (i + 1 < rq->argc)
                return i + 1;
            break;
        }
        if (slice_is(word, "nocreate")) {
            *creates = false;
            continue;
        }
        if (slice_is(word, "nonscaling")) {
            never = true;
            continue;
        }
        if (!slice_is(word, "error") && !slice_is(word, "capacity") && !slice_is(word, "expansion")) {
            reply_error(x, "Unknown argument received");
            return 0;
        }
        if (++i == rq->argc)
            break;
        if (slice_is(word, "error") ? !filter_read_error(x, rq->argv[i], "Bad error rate", &plan->error)
            : slice_is(word, "capacity")
                ? !filter_read_capacity(x, rq->argv[i], "Bad capacity", &plan->capacity)
                : !read_expansion(x, rq->argv[i], "Bad expansion", &plan->expansion))
            return 0;
    }
    reply_wrong_arity(x, "bf.insert");
    return 0;
}

void cmd_bf_insert(struct exec *x, struct request *rq)
{
    struct bloom_plan plan = default_plan(x);
    struct key key = exec_key(x, rq, 1);
    struct store_edit edit;
    bool creates = true;
    uint32_t first = read_insert(x, rq, &plan, &creates);

    if (first > 0 && open_filter(x, &key, &plan, creates, &edit))
        add_items(x, rq, first, true, &edit);
}

/* ---- reading ---- */

/* If the key does not hold a Bloom filter, no item is found, like in RedisBloom. */
static void ask(struct exec *x, struct request *rq, bool several)
{
    struct key key = exec_key(x, rq, 1);
    struct filter_pin pin;

    (void)filter_peek(x, &key, IMAGE_BLOOM, &pin);
    if (several)
        reply_array(x, rq->argc - 2);
    for (uint32_t i = 2; i < rq->argc; i++)
        reply_bool(x, pin.image != NULL && bloom_maybe(pin.image, filter_hash(rq->argv[i])));
    filter_unpin(x, &key, &pin);
}

void cmd_bf_exists(struct exec *x, struct request *rq)
{
    ask(x, rq, false);
}

void cmd_bf_mexists(struct exec *x, struct request *rq)
{
    ask(x, rq, true);
}

void cmd_bf_card(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct filter_pin pin;
    enum filter_found found = filter_peek(x, &key, IMAGE_BLOOM, &pin);

    if (found == FILTER_OTHER)
        reply_wrong_type(x);
    else
        reply_integer(x, found == FILTER_FOUND ? (int64_t)bloom_items(pin.image) : 0);
    filter_unpin(x, &key, &pin);
}

/* ---- BF.INFO ---- */

enum { INFO_FIELDS = 5, EXPANSION = 4 };

static const struct {
    const char *word, *title;
} info_fields[INFO_FIELDS] = {{"capacity", "Capacity"},
                              {"size", "Size"},
                              {"filters", "Number of filters"},
                              {"items", "Number of items inserted"},
                              {"expansion", "Expansion rate"}};

static void put_field(struct exec *x, unsigned i, const struct bloom *b)
{
    const uint64_t values[INFO_FIELDS] = {bloom_capacity(b), bloom_bytes(b) + sizeof(struct blob),
                                          bloom_layers(b), bloom_items(b), bloom_expansion(b)};

    if (i == EXPANSION && values[i] == 0)
        reply_null(x);
    else
        reply_integer(x, (int64_t)values[i]);
}

static void put_fields(struct exec *x, const struct bloom *image)
{
    reply_map(x, INFO_FIELDS);
    for (unsigned i = 0; i < INFO_FIELDS; i++) {
        reply_simple(x, info_fields[i].title);
        put_field(x, i, image);
    }
}

/* The reply is an array with one element in RESP2, and a map with one entry in RESP3. */
static void put_one_field(struct exec *x, struct slice word, const struct bloom *image)
{
    unsigned i = 0;

    while (i < INFO_FIELDS && !slice_is(word, info_fields[i].word))
        i++;
    if (i == INFO_FIELDS) {
        reply_error(x, "Invalid information value");
        return;
    }
    if (x->session->resp == 3) {
        reply_map(x, 1);
        reply_simple(x, info_fields[i].title);
    } else {
        reply_array(x, 1);
    }
    put_field(x, i, image);
}

void cmd_bf_info(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum filter_found found;
    struct filter_pin pin;

    if (rq->argc > 3) {
        reply_wrong_arity(x, "bf.info");
        return;
    }
    found = filter_peek(x, &key, IMAGE_BLOOM, &pin);
    if (found != FILTER_FOUND)
        filter_reply_unfound(x, found);
    else if (rq->argc == 3)
        put_one_field(x, rq->argv[2], pin.image);
    else
        put_fields(x, pin.image);
    filter_unpin(x, &key, &pin);
}

/* ---- SCANDUMP and LOADCHUNK ---- */

static void dump(struct exec *x, const struct bloom *image, int64_t iterator)
{
    uint64_t at = (uint64_t)iterator - 1, next;
    uint8_t head[BLOOM_HEAD_MAX];
    const uint8_t *part = head;
    size_t len = 0;

    if (bloom_is_loading(image, &next)) {
        reply_error(x, "ERR filter is being loaded");
        return;
    }
    reply_array(x, 2);
    if (iterator == 0) {
        reply_integer(x, 1);
        len = bloom_head(image, head);
        reply_bulk(x, (struct slice){head, len});
        return;
    }
    if (iterator > 0 && at < bloom_parts(image))
        part = bloom_part(image, at, PART_BYTES, &len);
    reply_integer(x, len > 0 ? iterator + (int64_t)len : 0);
    reply_racy_bulk(x, part, len);
}

void cmd_bf_scandump(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum filter_found found;
    struct filter_pin pin;
    int64_t iterator;

    if (!slice_to_i64(rq->argv[2], &iterator)) {
        reply_error(x, "Second argument must be numeric");
        return;
    }
    found = filter_peek(x, &key, IMAGE_BLOOM, &pin);
    if (found == FILTER_FOUND)
        dump(x, pin.image, iterator);
    else
        filter_reply_unfound(x, found);
    filter_unpin(x, &key, &pin);
}

/* Loads the first chunk, which creates a filter without items. */
static void load_head(struct exec *x, const struct key *key, struct slice head)
{
    size_t bytes = bloom_sized(head.data, head.len);
    struct blob *blob = NULL;
    enum filter_made made;

    if (bytes == 0) {
        reply_error(x, "ERR received bad data");
        return;
    }
    if ((made = filter_room(x, bytes, &blob)) != FILTER_MADE) {
        filter_reply_unmade(x, made);
        return;
    }
    bloom_load((void *)blob->data, head.data, head.len);
    filter_store_new(x, key, blob);
}

/* Loads a part that ends before `iterator`. Returns NULL, or an error text if the part is wrong. */
static const char *load_part(struct store_edit *edit, int64_t iterator, struct slice part)
{
    struct bloom *image = filter_bytes(edit);
    struct out *steps = steps_of(edit);
    uint64_t next;

    if (iterator <= 0 || (uint64_t)iterator <= part.len)
        return "ERR received bad data";
    if (!bloom_is_loading(image, &next) || (uint64_t)iterator - 1 - part.len != next)
        return "ERR invalid offset - no link found";
    if (!bloom_load_part(image, part.data, part.len))
        return "ERR invalid chunk - Too big for current filter";
    STEP(steps, bloom_part, part);
    store_edit_changed(edit);
    return NULL;
}

void cmd_bf_loadchunk(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    const char *wrong = NULL;
    enum filter_found found;
    struct store_edit edit;
    int64_t iterator;

    if (!slice_to_i64(rq->argv[2], &iterator)) {
        reply_error(x, "ERR Second argument must be numeric");
        return;
    }
    if (iterator == 1) {
        load_head(x, &key, rq->argv[3]);
        return;
    }
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    found = filter_in(&edit, IMAGE_BLOOM);
    if (found == FILTER_FOUND)
        wrong = load_part(&edit, iterator, rq->argv[3]);
    store_edit_end(&edit);
    if (found != FILTER_FOUND)
        filter_reply_unfound(x, found);
    else if (wrong != NULL)
        reply_error(x, "%s", wrong);
    else
        reply_ok(x);
}
