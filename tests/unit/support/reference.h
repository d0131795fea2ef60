/* reference.h - the versions of the reference servers, Redis and memcached.
 *
 * Corral replies like Redis 7.0 and memcached 1.6.18. The tests know which replies later versions have
 * changed, up to the versions in reference.c. With ANY_REFERENCE=yes, they treat every version as known,
 * which shows what a new one has changed. */
#ifndef CORRAL_TESTS_REFERENCE_H
#define CORRAL_TESTS_REFERENCE_H

struct reference {
    char version[32]; /* empty for other programs, such as Valkey */
    bool is_known;
};

/* Asks the program at this path for its version. */
struct reference reference_identify(const char *path);

/* `version` is a text like "7.2" or "1.6.40". */
bool reference_is_before(const struct reference *reference, const char *version);

#endif
