/* sim.h - the scenarios of the simulator, and how they report results. The code calls a scenario a story. */
#ifndef CORRAL_TESTS_SIM_H
#define CORRAL_TESTS_SIM_H

#include <stddef.h>
#include <stdint.h>

struct story {
    const char *name;
    /* Returns false if the scenario has failed; EXPECT has already printed the reason. */
    bool (*tell)(uint64_t seed);
    bool is_long;
    const char *what;
};

/* Each list ends with an entry without a name. */
extern const struct story member_stories[], fleet_stories[], voter_stories[], stop_stories[], busy_stories[];

/* Prints a line of the report. */
void figure(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
bool expect_failed(int line, const char *text);
#define EXPECT(condition)                                                                                    \
    do {                                                                                                     \
        if (!(condition))                                                                                    \
            return expect_failed(__LINE__, #condition);                                                      \
    } while (0)

struct sample {
    double *values;
    size_t count, room;
};
void sample_add(struct sample *, double);
/* Returns the value that this part of the sample (0 to 1) does not exceed. For example, 0.5 gives the
 * median. */
double sample_part(struct sample *, double part);
void sample_free(struct sample *);

#endif
