/* resp.h - RESP2 and RESP3: parses requests and writes replies.
 *
 * The code follows the Redis serialization protocol specification (versions 2 and 3). Where the specification
 * is not clear, it behaves like redis-server 7.0.15: same limits, same error texts, same tolerance (the two
 * bytes that end a header or a bulk are skipped, not compared).
 *
 * All functions are pure: they allocate no memory, and struct resp_parser is the only state. */
#ifndef CORRAL_RESP_H
#define CORRAL_RESP_H

#include "protocol/request.h"

enum {
    RESP_INLINE_MAX = 64 * 1024,    /* bytes of an inline line, or of one header */
    RESP_ARGS_MAX = 1024 * 1024,    /* words in a request, unless the limits say otherwise */
    RESP_STRANGER_ARGS_MAX = 10,    /* words in a request before authentication */
    RESP_STRANGER_BULK_MAX = 16384, /* bytes in a word before authentication */
};
#define RESP_BULK_MAX_DEFAULT ((size_t)512 * 1024 * 1024)

/* Shared by many connections. If a field is zero, the default above applies. */
struct resp_limits {
    size_t bulk_max;           /* bytes in one word: proto-max-bulk-len */
    size_t bulk_keep;          /* a longer word is legal, but the node would not store it: PARSE_REFUSED */
    uint32_t args_max;         /* words in one request */
    bool stranger;             /* the client has not authenticated yet, so the small limits apply */
    uint8_t stranger_args_max; /* if it is higher, it replaces RESP_STRANGER_ARGS_MAX */
};

/* Set all fields to zero before the first request. The parser keeps no pointer into the buffer, so the buffer
 * may move between two calls. */
struct resp_parser {
    /* after PARSE_BROKEN: the text of the reply without "ERR ". May point into this struct */
    const char *error;
    size_t wanted;  /* after PARSE_MORE: needed bytes, counted from the start of the request */
    size_t seen;    /* bytes of this request that are already parsed */
    uint32_t words; /* announced by "*<n>" */
    uint32_t words_left;
    uint32_t line_seen; /* bytes after `seen` that were already searched and contain no line end */
    bool swallowing;    /* the rest of a refused request is being thrown away */
    size_t swallow;     /* bytes of its current word that have not arrived yet */
    size_t refused;     /* after PARSE_REFUSED: the length that was too large */
    char error_text[40];
};

/* Parses one request. buf and len are all bytes that are not consumed yet, beginning with the first byte of a
 * request. After PARSE_MORE, call again with the same bytes and those that have arrived since.
 *
 * PARSE_DONE       argv and argc are set (argc >= 1). The slices point into buf.
 * PARSE_MORE       Nothing is consumed. Call again when parser->wanted bytes have arrived.
 *                  An earlier call is useless, but harmless and cheap. parser->wanted is
 *                  always more than len, and never more than the current word needs.
 * PARSE_ARGV_FULL  Nothing is consumed. request->argc is the number of needed slots.
 *                  The request is complete: enlarge argv and call again.
 * PARSE_NOTHING    A blank inline line, "*0" or "*-1", or a piece of a refused
 *                  request. Skip it and continue.
 * PARSE_REFUSED    A word is longer than bulk_keep. Its length is in parser->refused, and
 *                  argc is 0. The parser returns this as soon as the length has arrived.
 *                  The rest of the request is consumed in pieces (PARSE_NOTHING), so it
 *                  is never completely in memory, and then the next request follows.
 * PARSE_BROKEN     Reply with parser->error, then close the connection.
 *
 * buf is writable because inline words are unquoted in place. The result does not depend on how the bytes are
 * split between calls. Only the number of PARSE_NOTHING results for a refused request can differ. The total
 * work of all calls is linear: each word is skipped once when it arrives, and once more when the last word
 * has arrived. *consumed is 0 if nothing is consumed. */
enum parse_status resp_parse(struct resp_parser *parser, const struct resp_limits *limits, uint8_t *buf,
                             size_t len, struct request *request, size_t *consumed);

/* Parses a request that follows directly on `before`. In a pipeline, both nearly always have the same command
 * and the same number of words, so only the other words have to be parsed. Returns the length of the request,
 * or 0 if resp_parse() has to parse it. `before` must be complete, and both must begin with '*'. */
size_t resp_parse_next(const struct resp_limits *limits, const struct request *before, const uint8_t *buf,
                       size_t len, struct request *request);

/* Finds the words before the one that was too long, after PARSE_REFUSED. `buf` is the buffer that was passed
 * to the call, and `len` the number of bytes that the call consumed. Writes at most `most` words and returns
 * their number. */
uint32_t resp_words_before(const uint8_t *buf, size_t len, struct slice *words, uint32_t most);

/* Functions that write replies. Each one writes at p and returns the first free byte. The caller guarantees
 * that there is as much room as the macro above the function says. `proto` is 2 or 3. */

#define RESP_SIMPLE_MAX(len) ((size_t)(len) + 3)
uint8_t *resp_put_simple(uint8_t *p, struct slice text); /* +text; the text must not contain CR or LF */

#define RESP_ERROR_MAX(len) ((size_t)(len) + 3)
/* -text; the text begins with its code ("ERR ...", "WRONGTYPE ..."). CR and LF are replaced by blanks,
 * because the text can quote bytes from the client. */
uint8_t *resp_put_error(uint8_t *p, struct slice text);

#define RESP_INTEGER_MAX 23
uint8_t *resp_put_integer(uint8_t *p, int64_t v);

#define RESP_HEADER_MAX 23 /* any "<type><count>\r\n" */
static inline uint8_t *resp_put_eol(uint8_t *p)
{
    p[0] = '\r';
    p[1] = '\n';
    return p + 2;
}
static inline uint8_t *resp_put_header(uint8_t *p, char type, uint64_t n)
{
    *p = (uint8_t)type;
    return resp_put_eol(p + 1 + u64_to_text(p + 1, n));
}
static inline uint8_t *resp_put_bulk_header(uint8_t *p, size_t bytes) /* the caller adds data and \r\n */
{
    return resp_put_header(p, '$', bytes);
}

#define RESP_BULK_MAX(len) (RESP_HEADER_MAX + (size_t)(len) + 2)
uint8_t *resp_put_bulk(uint8_t *p, struct slice data);

#define RESP_NULL_MAX 5
uint8_t *resp_put_null(uint8_t *p, int proto);       /* $-1 | _ */
uint8_t *resp_put_null_array(uint8_t *p, int proto); /* *-1 | _ */

/* n is the number of entries: after a map with n entries follow n keys and n values. */
uint8_t *resp_put_array(uint8_t *p, size_t n);
uint8_t *resp_put_map(uint8_t *p, int proto, size_t n);  /* *2n | %n */
uint8_t *resp_put_set(uint8_t *p, int proto, size_t n);  /* *n  | ~n */
uint8_t *resp_put_push(uint8_t *p, int proto, size_t n); /* *n  | >n */

#define RESP_BOOLEAN_MAX 4
uint8_t *resp_put_boolean(uint8_t *p, int proto, bool v); /* :1 | #t */

#define RESP_DOUBLE_MAX 40
/* Writes 17 significant digits like redis 7.0, or the words inf, -inf and nan. In RESP2, the reply is a bulk
 * string, in RESP3 ",<text>". The function expects the C numeric locale, which Corral never changes. */
uint8_t *resp_put_double(uint8_t *p, int proto, double v);

#define RESP_VERBATIM_MAX(len) (RESP_BULK_MAX(len) + 4)
/* `format` has exactly three letters, for example "txt" or "mkd". Bulk string in RESP2, "=" in RESP3. */
uint8_t *resp_put_verbatim(uint8_t *p, int proto, const char *format, struct slice text);

#endif
