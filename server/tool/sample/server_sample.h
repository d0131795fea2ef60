/* server_sample.h - random values of a running redis or memcached, for `corral pack-try`. */
#ifndef CORRAL_TOOL_SERVER_SAMPLE_H
#define CORRAL_TOOL_SERVER_SAMPLE_H

#include "server/pack/sample.h"
#include "server/tool/import/side.h"

/* What was found out about a server. */
struct server_sample {
    struct sample *sample;  /* the values that can be packed */
    unsigned keys, strings; /* looked at, and how many of them were strings */
    double key_bytes;       /* of all strings */
    double other_bytes;     /* values that are too short or too long to be packed */
    double packable_bytes;
    double bytes_each; /* memory that the server uses for each key. 0: unknown */
};

/* Both functions print an error and end the program if the server does not answer. */
void server_sample_redis(struct side *side, struct server_sample *result);
void server_sample_memcached(const struct side *side, struct server_sample *result);
/* Like source_read(), but also accepts memcached://host:port. If the word has no scheme, asks the server
 * which protocol it speaks. */
bool server_read_address(char *word, struct side *side, bool *is_memcached);

#endif
