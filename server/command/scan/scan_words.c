#include "server/command/scan/scan_words.h"

#include <errno.h>
#include <stdlib.h>

/* Accepts the same words as redis, which calls strtoul(): a sign, leading zeros and an empty word are
 * valid. */
bool read_cursor(struct slice word, uint64_t *cursor)
{
    char text[64];
    char *end;

    if (word.len >= sizeof text)
        return false;
    if (word.len > 0)
        memcpy(text, word.data, word.len);
    text[word.len] = '\0';
    if (strchr(" \t\n\v\f\r", text[0]) != NULL && text[0] != '\0')
        return false;
    errno = 0;
    *cursor = strtoul(text, &end, 10);
    return *end == '\0' && errno == 0;
}

static bool read_count(struct exec *x, struct slice word, size_t *count)
{
    int64_t wanted;

    if (!slice_to_i64(word, &wanted))
        return reply_not_integer(x);
    if (wanted < 1)
        return reply_syntax_error(x);
    *count = (size_t)wanted;
    return true;
}

bool read_scan_words(struct exec *x, const struct request *rq, uint32_t from, bool of_keys, const char *bare,
                     struct scan_words *words)
{
    enum { COUNT_UNSAID = 10 };

    *words = (struct scan_words){.any_name = true, .any_type = true, .count = COUNT_UNSAID};
    for (uint32_t i = from; i < rq->argc; i += 2) {
        struct slice word = rq->argv[i];
        bool paired = i + 1 < rq->argc;

        if (bare != NULL && slice_is(word, bare)) {
            words->bare = true;
            i--; /* this option has no value */
            continue;
        }
        if (paired && slice_is(word, "count")) {
            if (!read_count(x, rq->argv[i + 1], &words->count))
                return false;
        } else if (paired && slice_is(word, "match")) {
            words->pattern = rq->argv[i + 1];
            words->any_name = matches_everything(words->pattern);
        } else if (paired && of_keys && slice_is(word, "type")) {
            words->type = rq->argv[i + 1];
            words->any_type = false;
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}
