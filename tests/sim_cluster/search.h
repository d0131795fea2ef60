/* search.h - visits all states of a small model of a protocol
 *
 * A model has a first state and a table of steps. The search tries each step in each state, so it finds the
 * shortest story that breaks a rule. It also finds dead ends: if a state promises that the key survives, some
 * steps without a further fault must lead to a state in which it is served. */
#ifndef CORRAL_TESTS_SEARCH_H
#define CORRAL_TESTS_SEARCH_H

#include <stddef.h>
#include <stdio.h>

struct model_step {
    /* Changes the state. Returns false if the step is not possible now. */
    bool (*take)(void *state, unsigned variant);
    unsigned variants;
    const char *text;
    bool is_fault;
};

struct model {
    size_t size; /* of a state. States are compared as bytes, so they must have no padding */
    /* Fills in the first state, which is all zeroes before. Mistake 0 is the correct protocol. */
    void (*start)(void *state, unsigned mistake, unsigned faults);
    const struct model_step *steps; /* the last one has no function */
    /* Called after each step. Returns the broken rule, or NULL. It may also simplify the state. */
    const char *(*judge)(void *state);
    bool (*promises)(const void *state);
    bool (*has_recovered)(const void *state);
    const char *const *mistakes; /* their descriptions; the last one is NULL */
};

struct search_result {
    size_t states, promises;
    const char *broken;              /* NULL: all rules hold */
    const struct model_step *unused; /* a step that was never possible, or NULL */
};

/* `faults` limits the faults in one story. If a rule is broken and `story` is not NULL, prints the steps. */
struct search_result search(const struct model *, unsigned mistake, unsigned faults, FILE *story);

#endif
