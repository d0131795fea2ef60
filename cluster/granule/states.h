/* states.h - the enums of states.def */
#ifndef CORRAL_GRANULE_STATES_H
#define CORRAL_GRANULE_STATES_H

enum granule_state {
#define LEASE(name, ...) name,
#include "cluster/granule/states.def"
};
enum wait_reason {
#define WAIT(name, ...) name,
#include "cluster/granule/states.def"
};
enum pull_state {
#define PULL(name, ...) name,
#include "cluster/granule/states.def"
};
enum give_state {
#define GIVE(name, ...) name,
#include "cluster/granule/states.def"
};

/* For tables of transitions. Each state may also stay as it is. */
#define TO(state)                    (1U << (state))
#define SUCCESSORS(state, next, ...) [state] = TO(state) | next,

#endif
