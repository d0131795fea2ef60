#include "tests/sim_cluster/search.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "server/base/check.h"

enum { STATE_MAX = 128, STEPS_MAX = 64, FIRST_ROOM = 1024 };

struct visit {
    uint32_t parent;
    uint8_t step, variant;
    bool recovers;
};

struct edge {
    uint32_t from, to;
};

struct searcher {
    const struct model *model;
    /* In the order in which they were found, so this is also the queue of the search. */
    uint8_t *states;
    struct visit *visits;
    uint32_t count, room;
    uint32_t *index;    /* a hash table with 2 * room places: the number of a state plus 1 */
    struct edge *edges; /* the steps without a fault that start at a promise */
    size_t edge_count, edge_room;
    bool used[STEPS_MAX];
};

static void *resized(void *memory, size_t count, size_t size)
{
    memory = realloc(memory, count * size);
    CHECK(memory != NULL);
    return memory;
}

static uint8_t *state_at(const struct searcher *s, uint32_t number)
{
    return s->states + number * s->model->size;
}

static uint32_t *place_of(const struct searcher *s, const void *state)
{
    size_t mask = 2 * (size_t)s->room - 1, at = XXH3_64bits(state, s->model->size) & mask;

    while (s->index[at] != 0 && memcmp(state_at(s, s->index[at] - 1), state, s->model->size) != 0)
        at = (at + 1) & mask;
    return &s->index[at];
}

static void grow(struct searcher *s)
{
    s->room = s->room == 0 ? FIRST_ROOM : 2 * s->room;
    s->states = resized(s->states, s->room, s->model->size);
    s->visits = resized(s->visits, s->room, sizeof *s->visits);
    free(s->index);
    s->index = calloc(2 * (size_t)s->room, sizeof *s->index);
    CHECK(s->index != NULL);
    for (uint32_t i = 0; i < s->count; i++)
        *place_of(s, state_at(s, i)) = i + 1;
}

/* Returns the number of the state. */
static uint32_t add(struct searcher *s, const void *state, struct visit visit)
{
    uint32_t *place;

    if (s->count == s->room)
        grow(s);
    place = place_of(s, state);
    if (*place == 0) {
        memcpy(state_at(s, s->count), state, s->model->size);
        visit.recovers = s->model->has_recovered(state);
        s->visits[s->count] = visit;
        *place = ++s->count;
    }
    return *place - 1;
}

static void add_edge(struct searcher *s, struct edge edge)
{
    if (s->edge_count == s->edge_room) {
        s->edge_room = 2 * s->edge_room + FIRST_ROOM;
        s->edges = resized(s->edges, s->edge_room, sizeof *s->edges);
    }
    s->edges[s->edge_count++] = edge;
}

/* Tries all steps in one state. Returns the broken rule, and then `last` is the step that breaks it. */
static const char *expand(struct searcher *s, uint32_t from, struct visit *last)
{
    const struct model *m = s->model;
    bool promises = m->promises(state_at(s, from));
    uint8_t before[STATE_MAX] = {0}, next[STATE_MAX];

    memcpy(before, state_at(s, from), m->size);
    for (uint8_t i = 0; m->steps[i].take != NULL; i++) {
        CHECK(i < STEPS_MAX);
        for (uint8_t variant = 0; variant < m->steps[i].variants; variant++) {
            const char *broken;
            uint32_t to;

            memcpy(next, before, sizeof next);
            if (!m->steps[i].take(next, variant))
                continue;
            s->used[i] = true;
            *last = (struct visit){.parent = from, .step = i, .variant = variant};
            if ((broken = m->judge(next)) != NULL)
                return broken;
            if (memcmp(next, before, m->size) == 0)
                continue;
            to = add(s, next, *last);
            if (promises && !m->steps[i].is_fault && !s->visits[from].recovers)
                add_edge(s, (struct edge){from, to});
        }
    }
    return NULL;
}

/* Returns the first state that promises in vain, or the number of states. Most edges lead to later states, so
 * few rounds are needed. */
static uint32_t find_dead_end(struct searcher *s)
{
    uint32_t at = 0;

    for (bool again = true; again;) {
        again = false;
        for (size_t i = s->edge_count; i-- > 0;) {
            if (s->visits[s->edges[i].to].recovers && !s->visits[s->edges[i].from].recovers)
                again = s->visits[s->edges[i].from].recovers = true;
        }
    }
    while (at < s->count && (s->visits[at].recovers || !s->model->promises(state_at(s, at))))
        at++;
    return at;
}

static void tell(const struct searcher *s, const struct visit *visit, FILE *story)
{
    const struct model_step *step = &s->model->steps[visit->step];

    if (visit->parent != 0)
        tell(s, &s->visits[visit->parent], story);
    if (step->variants > 1)
        (void)fprintf(story, "#     %s (%u)\n", step->text, visit->variant);
    else
        (void)fprintf(story, "#     %s\n", step->text);
}

struct search_result search(const struct model *model, unsigned mistake, unsigned faults, FILE *story)
{
    struct searcher s = {.model = model};
    struct search_result result = {0};
    uint8_t first[STATE_MAX] = {0};
    struct visit last = {0};
    uint32_t at;

    CHECK(model->size <= STATE_MAX);
    model->start(first, mistake, faults);
    add(&s, first, last);
    for (at = 0; at < s.count && result.broken == NULL; at++) {
        result.promises += model->promises(state_at(&s, at));
        result.broken = expand(&s, at, &last);
    }
    if (result.broken == NULL && (at = find_dead_end(&s)) < s.count) {
        result.broken = "the key is lost, or is never served again";
        last = s.visits[at];
    }
    if (result.broken != NULL && story != NULL)
        tell(&s, &last, story);
    for (unsigned i = 0; model->steps[i].take != NULL; i++) {
        if (!s.used[i])
            result.unused = &model->steps[i];
    }
    result.states = s.count;
    free(s.states);
    free(s.visits);
    free(s.index);
    free(s.edges);
    return result;
}
