#include "server/nodes/handover/joint/key_predictor.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/cut.h"
#include "server/base/table.h"
#include "server/core/out.h"

enum {
    PATTERNS = 16,   /* BullMQ has about eight keys for each job */
    SIGHTINGS = 256, /* see struct sighting */
    STEP_MAX = 8,    /* a loop may skip some elements, such as scores */
    STREAK_MIN = 3,  /* a shorter streak may be chance */
    /* After so many searches for new patterns, only some bursts of keys are searched. */
    FREE_SEARCHES = 128,
    BURST = 32,
    BURST_PERIOD = 1024,
};

static const uint32_t NOWHERE = UINT32_MAX;

struct element {
    uint32_t at; /* in `bytes` */
    uint16_t len;
    uint16_t list; /* differs from that of the neighbouring lists */
};

struct pattern {
    uint32_t streak;   /* 0: this place is free */
    uint32_t position; /* of the element that was used last */
    uint32_t used;     /* when that was, counted in keys */
    int stride;        /* the greatest common divisor of the steps, with the sign of the last one */
    size_t prefix_len, suffix_len;
    uint8_t bytes[PREDICTED_NAME_MAX];
};

/* One key had an element between some prefix and suffix. Short elements often appear in names by chance, so a
 * pattern needs a second key with a nearby element. */
struct sighting {
    uint32_t hash; /* of the prefix and suffix */
    uint32_t position;
};

/* Many scripts need no key of another node. So all this is only made when the first key is observed. */
struct model {
    uint32_t *slots; /* a hash table with 1 + the last position of each element */
    uint32_t slots_len, indexed;
    bool has_length[PREDICTED_NAME_MAX + 1];
    uint32_t keys, searches, sighted;
    const struct pattern *current;
    struct pattern patterns[PATTERNS];
    struct sighting sightings[SIGHTINGS];
};

struct key_predictor {
    size_t bytes_max;
    struct out bytes;
    struct element *elements; /* of all lists, in their order */
    uint32_t len, cap;
    uint16_t list;
    struct model *model;
};

struct key_predictor *key_predictor_new(size_t bytes_max)
{
    struct key_predictor *p = calloc(1, sizeof *p);

    if (p != NULL)
        p->bytes_max = bytes_max < INT32_MAX ? bytes_max : INT32_MAX;
    return p;
}

void key_predictor_free(struct key_predictor **predictor)
{
    struct key_predictor *p = *predictor;

    *predictor = NULL;
    if (p == NULL)
        return;
    if (p->model != NULL)
        free(p->model->slots);
    free(p->model);
    free(p->elements);
    out_free(&p->bytes);
    free(p);
}

/* ---- lists ---- */

static struct slice element_at(const struct key_predictor *p, uint32_t position)
{
    return (struct slice){p->bytes.data + p->elements[position].at, p->elements[position].len};
}

static bool is_full(const struct key_predictor *p)
{
    return p->bytes.len + p->len * (sizeof *p->elements + 2 * sizeof(uint32_t)) >= p->bytes_max;
}

/* If there is no room, the older half stays, because it has the lists of the outer loops. */
static void begin_list(struct key_predictor *p)
{
    p->list++;
    if (p->len == 0 || !is_full(p))
        return;
    p->len /= 2;
    out_rollback(&p->bytes, p->elements[p->len].at);
    if (p->model != NULL)
        p->model->slots_len = 0;
}

static bool make_room(struct key_predictor *p)
{
    uint32_t cap = p->cap > 0 ? 2 * p->cap : 32;
    struct element *elements;

    if (p->len < p->cap)
        return true;
    if ((elements = realloc(p->elements, cap * sizeof *elements)) == NULL)
        return false;
    p->elements = elements;
    p->cap = cap;
    return true;
}

static bool may_be_in_name(struct slice word)
{
    return word.len > 0 && word.len <= PREDICTED_NAME_MAX;
}

static void add_element(struct key_predictor *p, struct slice word)
{
    if (!may_be_in_name(word) || is_full(p) || !make_room(p))
        return;
    p->elements[p->len++] = (struct element){(uint32_t)p->bytes.len, (uint16_t)word.len, p->list};
    out_append(&p->bytes, word.data, word.len);
    if (p->bytes.failed)
        p->len = 0;
}

void key_predictor_add_words(struct key_predictor *p, const struct slice *words, size_t len)
{
    begin_list(p);
    for (size_t i = 0; i < len; i++)
        add_element(p, words[i]);
}

/* Everything in RESP except a string is a single line, including the header of an array or map. */
static bool cut_string(struct slice *left, struct slice *string)
{
    struct slice reply;
    const uint8_t *end;

    while (left->len > 0) {
        if (left->data[0] == '$' && cut_reply(left, &reply)) {
            if (cut_bulk(reply, string))
                return true;
        } else if ((end = memchr(left->data, '\n', left->len)) != NULL) {
            *left = (struct slice){end + 1, left->len - (size_t)(end + 1 - left->data)};
        } else {
            break;
        }
    }
    return false;
}

void key_predictor_add_reply(struct key_predictor *p, struct slice reply)
{
    struct slice word;

    begin_list(p);
    while (cut_string(&reply, &word))
        add_element(p, word);
}

/* ---- finding elements ---- */

/* Returns the slot of the element, or the free one that it would get. */
static uint32_t *slot_of(const struct key_predictor *p, struct slice word)
{
    const struct model *m = p->model;
    uint32_t i = table_hash(word.data, word.len) % m->slots_len;

    while (m->slots[i] != 0 && !slice_equals(element_at(p, m->slots[i] - 1), word))
        i = (i + 1) % m->slots_len;
    return &m->slots[i];
}

/* Returns the last position of the element, or NOWHERE. */
static uint32_t find(const struct key_predictor *p, struct slice word)
{
    return *slot_of(p, word) - 1;
}

/* Returns false if there are no elements, or if memory is short. */
static bool update_index(struct key_predictor *p)
{
    struct model *m = p->model;

    if (p->len == 0 || (m == NULL && (m = p->model = calloc(1, sizeof *m)) == NULL))
        return false;
    if (m->slots_len != 2 * p->cap) {
        free(m->slots);
        m->slots_len = m->indexed = 0;
        if ((m->slots = calloc(2 * (size_t)p->cap, sizeof *m->slots)) == NULL)
            return false;
        m->slots_len = 2 * p->cap;
    }
    for (; m->indexed < p->len; m->indexed++) {
        *slot_of(p, element_at(p, m->indexed)) = m->indexed + 1;
        m->has_length[p->elements[m->indexed].len] = true;
    }
    return true;
}

bool key_predictor_knows(struct key_predictor *p, struct slice reply)
{
    bool knows = update_index(p);
    struct slice word;

    while (knows && cut_string(&reply, &word))
        knows = !may_be_in_name(word) || find(p, word) != NOWHERE;
    return knows;
}

/* An element may be in several lists, so a position near the previous one is preferred. */
static uint32_t find_near(const struct key_predictor *p, const struct pattern *t, struct slice word)
{
    for (int step = 0; abs(step) <= STEP_MAX; step += t->stride) {
        uint32_t position = t->position + (uint32_t)step;

        if (position < p->len && slice_equals(element_at(p, position), word))
            return position;
    }
    return find(p, word);
}

/* ---- patterns ---- */

static int common_divisor(int a, int b)
{
    return b == 0 ? a : common_divisor(b, a % b);
}

/* Returns the position of the element from which the pattern makes this name, or NOWHERE. */
static uint32_t match(const struct key_predictor *p, const struct pattern *t, struct slice name)
{
    size_t fixed = t->prefix_len + t->suffix_len;

    if (t->streak == 0 || name.len <= fixed || memcmp(name.data, t->bytes, t->prefix_len) != 0 ||
        memcmp(name.data + name.len - t->suffix_len, t->bytes + t->prefix_len, t->suffix_len) != 0)
        return NOWHERE;
    return find_near(p, t, (struct slice){name.data + t->prefix_len, name.len - fixed});
}

/* Returns false if the script has jumped there. */
static bool advance(struct pattern *t, uint32_t position)
{
    int step = (int)position - (int)t->position;

    t->position = position;
    if (abs(step) > STEP_MAX) {
        t->streak = (t->streak + 1) / 2;
        return false;
    }
    if (step != 0) {
        t->streak++;
        t->stride = common_divisor(abs(step), abs(t->stride)) * (step < 0 ? -1 : 1);
    }
    return true;
}

/* Replaces the pattern that was unused for longest. `word` is a part of `name`. */
static void add_pattern(struct model *m, struct slice name, struct slice word, uint32_t position, int step)
{
    size_t prefix_len = (size_t)(word.data - name.data), suffix_len = name.len - prefix_len - word.len;
    struct pattern *oldest = m->patterns;

    for (struct pattern *t = m->patterns; t < m->patterns + PATTERNS; t++) {
        if (t->used < oldest->used)
            oldest = t;
    }
    *oldest = (struct pattern){.streak = 2,
                               .position = position,
                               .used = m->keys,
                               .stride = step,
                               .prefix_len = prefix_len,
                               .suffix_len = suffix_len};
    memcpy(oldest->bytes, name.data, prefix_len);
    memcpy(oldest->bytes + prefix_len, word.data + word.len, suffix_len);
    m->current = oldest;
}

/* Returns the sighting with this hash, or else the oldest one. */
static struct sighting *sighting_for(struct model *m, uint32_t hash)
{
    for (uint32_t i = 0; i < m->sighted && i < SIGHTINGS; i++) {
        if (m->sightings[i].hash == hash)
            return &m->sightings[i];
    }
    return &m->sightings[m->sighted++ % SIGHTINGS];
}

/* Returns true if this part of the name shows a new pattern. */
static bool try_part(const struct key_predictor *p, struct slice name, size_t from, size_t len)
{
    struct slice word = {name.data + from, len};
    struct sighting now = {.position = find(p, word)}, before, *place;
    int step;

    if (now.position == NOWHERE)
        return false;
    now.hash = 31 * table_hash(name.data, from) ^ table_hash(word.data + len, name.len - from - len);
    place = sighting_for(p->model, now.hash);
    before = *place;
    *place = now;
    step = (int)now.position - (int)before.position;
    if (before.hash != now.hash || step == 0 || abs(step) > STEP_MAX)
        return false;
    add_pattern(p->model, name, word, now.position, step);
    return true;
}

/* Long elements come first, because "job:123" also contains the elements 12 and 3. */
static void search_pattern(const struct key_predictor *p, struct slice name)
{
    uint32_t searches = p->model->searches++;

    if (searches >= FREE_SEARCHES && searches % BURST_PERIOD >= BURST)
        return;
    for (size_t len = name.len; len > 0; len--) {
        for (size_t from = 0; p->model->has_length[len] && from + len <= name.len; from++) {
            if (try_part(p, name, from, len)) {
                p->model->searches = 0;
                return;
            }
        }
    }
}

void key_predictor_observe(struct key_predictor *p, struct slice name)
{
    bool is_explained = false;
    struct model *m;

    if (p->model != NULL)
        p->model->current = NULL;
    if (name.len > PREDICTED_NAME_MAX || !update_index(p))
        return;
    m = p->model;
    m->keys++;
    for (struct pattern *t = m->patterns; t < m->patterns + PATTERNS; t++) {
        uint32_t position = match(p, t, name);

        if (position == NOWHERE)
            continue;
        is_explained |= advance(t, position);
        t->used = m->keys;
        if (m->current == NULL || t->streak > m->current->streak)
            m->current = t;
    }
    if (!is_explained)
        search_pattern(p, name);
}

uint32_t key_predictor_streak(const struct key_predictor *p)
{
    const struct pattern *t = p->model != NULL ? p->model->current : NULL;

    return t != NULL && t->streak >= STREAK_MIN && t->position < p->len ? t->streak : 0;
}

void key_predictor_each(const struct key_predictor *p, bool (*visit)(void *arg, struct slice name), void *arg)
{
    uint32_t streak = key_predictor_streak(p);
    uint8_t name[2 * PREDICTED_NAME_MAX];

    for (uint32_t n = 1; n <= 2 * streak && n <= PREDICTED_KEYS_MAX; n++) {
        const struct pattern *t = p->model->current;
        uint32_t position = t->position + n * (uint32_t)t->stride;
        struct slice word;

        if (position >= p->len || p->elements[position].list != p->elements[t->position].list)
            return;
        word = element_at(p, position);
        memcpy(name, t->bytes, t->prefix_len);
        memcpy(name + t->prefix_len, word.data, word.len);
        memcpy(name + t->prefix_len + word.len, t->bytes + t->prefix_len, t->suffix_len);
        if (!visit(arg, (struct slice){name, t->prefix_len + word.len + t->suffix_len}))
            return;
    }
}
