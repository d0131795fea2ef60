/* monitor_line.h - splits a line of MONITOR, from redis or Corral, into its words:
 *
 *   1339518083.107412 [0 127.0.0.1:60866] "set" "user:1" "a\x00b" */
#ifndef CORRAL_MONITOR_LINE_H
#define CORRAL_MONITOR_LINE_H

#include "protocol/bytes.h"

struct monitor_word {
    struct slice text;
    uint64_t len; /* more than text.len if Corral has truncated the word */
};

/* Begins with all fields zero, and can be used for many lines. */
struct monitor_line {
    int64_t time_us;
    unsigned db;
    bool in_script;
    struct monitor_word *words;
    size_t count, room;
    uint64_t words_left_out; /* Corral truncates long lines */
};

/* Returns true if the text begins like such a line. It may be incomplete. */
bool monitor_line_begins(struct slice text);
/* Decodes the words in place. The text has no line end. Returns false if it is not a complete line of
 * MONITOR, or if memory is short. */
bool monitor_line_read(struct monitor_line *, uint8_t *text, size_t len);
void monitor_line_clear(struct monitor_line *);

#endif
