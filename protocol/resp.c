/* resp.c - RESP2 and RESP3: parses requests and writes replies.
 *
 *     *2\r\n  $3\r\nGET\r\n  $5\r\nhello\r\n
 *     ^       ^              ^
 *     |       word           word, and words_left counts them
 *     header
 *
 * Rules:
 * 1. `seen` is the start of the first header that has not been skipped yet. It is 0 until "*<n>\r\n" is
 *    complete.
 * 2. A request that arrives in one piece is parsed once and changes no state.
 * 3. If a request arrives in several pieces, the parser skips its words as they arrive, and does not write to
 *    argv, because other connections of the worker use argv in the meantime. When the request is complete,
 *    the parser walks over it once more. */
#include "protocol/resp.h"

#include <math.h>
#include <stdio.h>

#include "protocol/hex.h"

enum { LINE_WINDOW = RESP_INLINE_MAX + 1 }; /* a line must end within this number of bytes */

static enum parse_status broken(struct resp_parser *parser, const char *text)
{
    parser->error = text;
    return PARSE_BROKEN;
}

static enum parse_status more(struct resp_parser *parser, size_t wanted)
{
    parser->wanted = wanted;
    return PARSE_MORE;
}

static void start_over(struct resp_parser *parser)
{
    parser->wanted = 0;
    parser->seen = 0;
    parser->words = 0;
    parser->words_left = 0;
    parser->line_seen = 0;
}

/* Sets *at to the offset of `end` at or after pos. Returns PARSE_MORE if `end` has not arrived yet, or the
 * error `too_long` if it is not within the window. */
static enum parse_status find_line_end(struct resp_parser *parser, const uint8_t *buf, size_t len, size_t pos,
                                       int end, const char *too_long, size_t *at)
{
    size_t window = len - pos < LINE_WINDOW ? len - pos : LINE_WINDOW;
    const uint8_t *from = buf + pos + parser->line_seen;
    const uint8_t *found = memchr(from, end, window - parser->line_seen);

    if (found != NULL) {
        *at = (size_t)(found - buf);
        return PARSE_DONE;
    }
    if (window == LINE_WINDOW)
        return broken(parser, too_long);
    parser->line_seen = (uint32_t)window;
    return more(parser, len + 1);
}

/* Reads "<type><number>\r\n" of any length at pos, and moves pos behind it. Checks only the form of `number`.
 * The caller must check the type byte before, because redis checks it first, too. */
static enum parse_status read_header(struct resp_parser *parser, const uint8_t *buf, size_t len, size_t *pos,
                                     char type, int64_t *number)
{
    const char *too_long = type == '*' ? "Protocol error: too big mbulk count string"
                                       : "Protocol error: too big bulk count string";
    size_t end;
    enum parse_status status = find_line_end(parser, buf, len, *pos, '\r', too_long, &end);

    if (status != PARSE_DONE)
        return status;
    /* if only the \n is missing, the next call finds the same \r at once */
    parser->line_seen = (uint32_t)(end - *pos);
    if (len - end < 2)
        return more(parser, end + 2);
    if (buf[*pos] != (uint8_t)type) {
        uint8_t got = buf[*pos];
        snprintf(parser->error_text, sizeof parser->error_text, "Protocol error: expected '%c', got '%c'",
                 type, got == '\r' || got == '\n' || got == '\0' ? ' ' : got);
        return broken(parser, parser->error_text);
    }
    if (!slice_to_i64((struct slice){buf + *pos + 1, end - *pos - 1}, number))
        *number = INT64_MIN; /* not a number */
    parser->line_seen = 0;
    *pos = end + 2;
    return PARSE_DONE;
}

/* Reads "*<n>\r\n", sets words_left and moves pos behind it. */
static inline __attribute__((always_inline)) enum parse_status
read_word_count(struct resp_parser *parser, const struct resp_limits *limits, const uint8_t *buf, size_t len,
                size_t *pos)
{
    uint32_t args_max = limits->args_max != 0 ? limits->args_max : RESP_ARGS_MAX;
    int64_t n;

    if (len >= 4 && (uint8_t)(buf[1] - '0') <= 9 && buf[2] == '\r') {
        n = buf[1] - '0';
        parser->line_seen = 0;
        *pos = 4;
    } else {
        enum parse_status status = read_header(parser, buf, len, pos, '*', &n);
        if (status != PARSE_DONE)
            return status;
        if (n == INT64_MIN)
            return broken(parser, "Protocol error: invalid multibulk length");
    }
    if (n > (int64_t)args_max)
        return broken(parser, "Protocol error: invalid multibulk length");
    if (limits->stranger && n > RESP_STRANGER_ARGS_MAX && n > limits->stranger_args_max)
        return broken(parser, "Protocol error: unauthenticated multibulk length");
    parser->words = n > 0 ? (uint32_t)n : 0;
    return PARSE_DONE;
}

enum { SHORT_DIGITS = 4, SHORT_WORD = 9999 };

/* Returns the position after "$<n>\r\n" if n has up to four digits, which is nearly always true. Returns NULL
 * for longer numbers and if the header may be incomplete. */
static inline __attribute__((always_inline)) const uint8_t *short_header(const uint8_t *p, const uint8_t *end,
                                                                         size_t *n)
{
    uint32_t digit, value;

    if (end - p < SHORT_DIGITS + 3 || p[0] != '$' || (value = (uint32_t)p[1] - '0') > 9 ||
        (value == 0 && p[2] != '\r'))
        return NULL;
#pragma GCC unroll 4
    for (unsigned i = 2; i <= SHORT_DIGITS + 1; i++) {
        if (p[i] == '\r') {
            *n = value;
            return p + i + 2;
        }
        if ((digit = (uint32_t)p[i] - '0') > 9)
            return NULL;
        value = value * 10 + digit;
    }
    return NULL;
}

/* Parses words until one is incomplete, or longer than SHORT_WORD. Returns how many of the `most` words are
 * left, and moves *from behind the last parsed word. */
static inline __attribute__((always_inline)) uint32_t short_words(const uint8_t **from, const uint8_t *end,
                                                                  uint32_t most, struct slice *argv)
{
    const uint8_t *p = *from, *data;
    size_t n;

    for (; most > 0 && (data = short_header(p, end, &n)) != NULL && (size_t)(end - data) >= n + 2; most--) {
        *argv++ = (struct slice){data, n};
        p = data + n + 2;
    }
    *from = p;
    return most;
}

/* Returns true if no limit forbids a word of SHORT_WORD bytes. A limit of 0 means the highest value.
 * Subtracting 1 turns 0 into the largest number, so one comparison is enough. */
static inline bool allow_short_words(const struct resp_limits *limits)
{
    return !limits->stranger && limits->bulk_max - 1 >= SHORT_WORD - 1 &&
           limits->bulk_keep - 1 >= SHORT_WORD - 1;
}

/* Skips `left` words from *from, and writes them to argv if argv is not NULL. After PARSE_MORE, the parser
 * remembers where to continue. After PARSE_REFUSED, it remembers how many bytes from *from on must be thrown
 * away. */
static enum parse_status walk_words(struct resp_parser *parser, const struct resp_limits *limits,
                                    const uint8_t *buf, size_t len, size_t *from, uint32_t left,
                                    struct slice *argv)
{
    size_t bulk_max = limits->bulk_max != 0 ? limits->bulk_max : RESP_BULK_MAX_DEFAULT;
    size_t bulk_max_now =
        limits->stranger && bulk_max > RESP_STRANGER_BULK_MAX ? RESP_STRANGER_BULK_MAX : bulk_max;
    size_t bulk_keep = limits->bulk_keep != 0 ? limits->bulk_keep : bulk_max;
    const uint8_t *end = buf + len;
    size_t pos = *from;

    if (argv != NULL && allow_short_words(limits)) {
        const uint8_t *p = buf + pos;
        uint32_t most = left;

        left = short_words(&p, end, most, argv);
        argv += most - left;
        pos = (size_t)(p - buf);
    }
    for (; left > 0; left--) {
        size_t here, n; /* where the data of this word begins, and its length */
        const uint8_t *data = short_header(buf + pos, end, &n);

        if (data != NULL) {
            parser->line_seen = 0;
            here = (size_t)(data - buf);
        } else {
            int64_t number = 0;
            enum parse_status status = PARSE_MORE;

            here = pos;
            if (len == pos)
                more(parser, len + 1);
            else
                status = read_header(parser, buf, len, &here, '$', &number);
            if (status == PARSE_MORE) {
                parser->seen = pos;
                parser->words_left = left;
            }
            if (status != PARSE_DONE)
                return status;
            if (number < 0)
                return broken(parser, "Protocol error: invalid bulk length");
            n = (size_t)number;
        }
        if (n > bulk_max_now)
            return broken(parser, n > bulk_max ? "Protocol error: invalid bulk length"
                                               : "Protocol error: unauthenticated bulk length");
        if (n > bulk_keep) {
            parser->swallow = n + 2;
            parser->refused = n;
            parser->words_left = left - 1;
            *from = here;
            return PARSE_REFUSED;
        }
        if (len - here < n + 2) {
            parser->seen = pos;
            parser->words_left = left;
            return more(parser, here + n + 2);
        }
        if (argv != NULL)
            *argv++ = (struct slice){buf + here, n};
        pos = here + n + 2;
    }
    *from = pos;
    return PARSE_DONE;
}

static enum parse_status whole(struct request *request, uint32_t words, size_t end, size_t *consumed)
{
    request->argc = words;
    request->data = (struct slice){NULL, 0};
    *consumed = end;
    return PARSE_DONE;
}

/* Refuses the request. Everything up to `end` is consumed, and the rest of the request will be thrown
 * away. */
static enum parse_status refused(struct resp_parser *parser, struct request *request, size_t end,
                                 size_t *consumed)
{
    uint32_t left = parser->words_left;

    start_over(parser);
    parser->swallowing = true;
    parser->words_left = left;
    request->argc = 0;
    *consumed = end;
    return PARSE_REFUSED;
}

/* Returns the position after "$<n>" or "*<n>" and the line end. The parser has already accepted this
 * header. */
static const uint8_t *past_header(const uint8_t *p, const uint8_t *end, size_t *n)
{
    const uint8_t *eol = memchr(p, '\n', (size_t)(end - p));

    *n = 0;
    for (p++; eol != NULL && p < eol && *p >= '0' && *p <= '9'; p++)
        *n = *n * 10 + (size_t)(*p - '0');
    return eol != NULL ? eol + 1 : end;
}

uint32_t resp_words_before(const uint8_t *buf, size_t len, struct slice *words, uint32_t most)
{
    const uint8_t *end = buf + len, *p;
    uint32_t count = 0;
    size_t n;

    for (p = past_header(buf, end, &n); count < most && p < end; count++) {
        p = past_header(p, end, &n);
        if ((size_t)(end - p) < n + 2)
            break; /* this word is the one that is too long: only its length has arrived */
        words[count] = (struct slice){p, n};
        p += n + 2;
    }
    return count;
}

/* Throws away a piece of a refused request: bytes of a word, or the header of the next word. */
static enum parse_status swallow(struct resp_parser *parser, const struct resp_limits *limits,
                                 const uint8_t *buf, size_t len, size_t *consumed)
{
    size_t bulk_max = limits->bulk_max != 0 ? limits->bulk_max : RESP_BULK_MAX_DEFAULT;
    int64_t n;

    if (len == 0)
        return more(parser, 1);
    if (parser->swallow > 0) {
        *consumed = len < parser->swallow ? len : parser->swallow;
        parser->swallow -= *consumed;
    } else {
        enum parse_status status = read_header(parser, buf, len, consumed, '$', &n);

        if (status != PARSE_DONE)
            return status;
        if (n < 0 || (size_t)n > bulk_max) {
            *consumed = 0;
            return broken(parser, "Protocol error: invalid bulk length");
        }
        parser->swallow = (size_t)n + 2;
        parser->words_left--;
    }
    parser->wanted = 0;
    parser->swallowing = parser->swallow > 0 || parser->words_left > 0;
    return PARSE_NOTHING;
}

/* Continues with a request that did not arrive in one piece: skips further words, and collects all of them
 * when the last one has arrived. */
static enum parse_status resume(struct resp_parser *parser, const struct resp_limits *limits,
                                const uint8_t *buf, size_t len, struct request *request, size_t *consumed)
{
    size_t end = parser->seen;
    enum parse_status status = walk_words(parser, limits, buf, len, &end, parser->words_left, NULL);

    if (status == PARSE_REFUSED)
        return refused(parser, request, end, consumed);
    if (status != PARSE_DONE)
        return status;
    parser->seen = end;
    parser->words_left = 0;
    if (parser->words > request->argv_max) {
        request->argc = parser->words;
        return PARSE_ARGV_FULL;
    }
    end = 0;
    status = read_word_count(parser, limits, buf, len, &end);
    if (status == PARSE_DONE)
        status = walk_words(parser, limits, buf, len, &end, parser->words, request->argv);
    if (status == PARSE_REFUSED) /* the limits were lowered in the meantime */
        return refused(parser, request, end, consumed);
    if (status != PARSE_DONE)
        return status;
    whole(request, parser->words, end, consumed);
    start_over(parser);
    return PARSE_DONE;
}

static bool is_space(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Reads one word of an inline line. p is not a space. If `to` is set, the unquoted bytes are written there.
 * `to` may be the same memory, because the function never writes ahead of the position where it reads.
 * Returns the first byte after the word, or NULL if a quote is not closed. *size is the length of the word.
 *
 * Inside "...", \n \r \t \b \a and \xHH have the same meaning as in C, and any other escaped byte stands for
 * itself. Inside '...', only \' is special. Quotes may open in the middle of a word. After the closing quote,
 * a space or the end of the line must follow. */
static const uint8_t *inline_word(const uint8_t *p, const uint8_t *end, uint8_t *to, size_t *size)
{
    size_t n = 0;
    uint8_t quote = 0;

    for (;; p++) {
        uint8_t c;

        if (p == end) {
            if (quote != 0)
                return NULL;
            break;
        }
        c = *p;
        if (quote == 0) {
            if (c == ' ' || c == '\n' || c == '\r' || c == '\t')
                break;
            if (c == '"' || c == '\'') {
                quote = c;
                continue;
            }
        } else if (c == quote) {
            p++;
            if (p != end && !is_space(*p))
                return NULL;
            break;
        } else if (quote == '\'' && c == '\\' && end - p > 1 && p[1] == '\'') {
            c = *++p;
        } else if (quote == '"' && c == '\\' && end - p > 3 && p[1] == 'x' && hex_read(p + 2, 2) >= 0) {
            c = (uint8_t)hex_read(p + 2, 2);
            p += 3;
        } else if (quote == '"' && c == '\\' && end - p > 1) {
            c = *++p;
            switch (c) {
            case 'n': c = '\n'; break;
            case 'r': c = '\r'; break;
            case 't': c = '\t'; break;
            case 'b': c = '\b'; break;
            case 'a': c = '\a'; break;
            }
        }
        if (to != NULL)
            to[n] = c;
        n++;
    }
    *size = n;
    return p;
}

/* Parses an inline request: a line of words, as a person types it. The words are counted before anything is
 * unquoted, because unquoting changes the line and must happen only once. */
static enum parse_status parse_inline(struct resp_parser *parser, uint8_t *buf, size_t len,
                                      struct request *request, size_t *consumed)
{
    const uint8_t *end;
    const uint8_t *p;
    size_t at;
    size_t size;
    uint32_t words = 0;
    enum parse_status status =
        find_line_end(parser, buf, len, 0, '\n', "Protocol error: too big inline request", &at);

    if (status != PARSE_DONE)
        return status;
    end = buf + at;
    for (p = buf;;) {
        while (p != end && is_space(*p))
            p++;
        if (p == end)
            break;
        p = inline_word(p, end, NULL, &size);
        if (p == NULL)
            return broken(parser, "Protocol error: unbalanced quotes in request");
        words++;
    }
    if (words > request->argv_max) {
        parser->line_seen = (uint32_t)at;
        request->argc = words;
        return PARSE_ARGV_FULL;
    }
    start_over(parser);
    if (words == 0) {
        *consumed = at + 1;
        return PARSE_NOTHING;
    }
    words = 0;
    for (p = buf;;) {
        uint8_t *to;

        while (p != end && is_space(*p))
            p++;
        if (p == end)
            break;
        to = buf + (p - buf);
        p = inline_word(p, end, to, &size);
        request->argv[words++] = (struct slice){to, size};
    }
    return whole(request, words, at + 1, consumed);
}

static inline uint64_t word_at(const uint8_t *from)
{
    uint64_t word;

    memcpy(&word, from, sizeof word);
    return word;
}

/* Parses the most common kind of request quickly: complete, with few and short words. Returns the length of
 * the request. Returns 0 for all other requests. The general code parses these, because it checks limits and
 * can continue later. */
static inline __attribute__((always_inline)) size_t
parse_plain(const struct resp_limits *limits, const uint8_t *buf, size_t len, struct request *request)
{
    const uint8_t *p = buf + 4;
    uint32_t words;

    if (len < 4 || buf[0] != '*' || buf[2] != '\r' || (words = (uint32_t)buf[1] - '0') - 1 > 8 ||
        words > request->argv_max || words - 1 > limits->args_max - 1 || !allow_short_words(limits) ||
        short_words(&p, buf + len, words, request->argv) > 0)
        return 0;
    request->argc = words;
    request->data = (struct slice){NULL, 0};
    return (size_t)(p - buf);
}

size_t resp_parse_next(const struct resp_limits *limits, const struct request *before, const uint8_t *buf,
                       size_t len, struct request *request)
{
    enum { HEADERS = 8 }; /* bytes of "*2\r\n$3\r\n" */
    size_t name = before->argv[0].len;
    const uint8_t *same = before->argv[0].data - HEADERS, *p = buf + HEADERS + name + 2;

    if (name > HEADERS || len < HEADERS + name + 2 || word_at(buf) != word_at(same) ||
        word_at(buf + name) != word_at(same + name) || request->argv_max < before->argc ||
        !allow_short_words(limits))
        return 0;
    request->argv[0] = (struct slice){buf + HEADERS, name};
    if (short_words(&p, buf + len, before->argc - 1, request->argv + 1) > 0)
        return 0;
    request->argc = before->argc;
    request->data = (struct slice){NULL, 0};
    return (size_t)(p - buf);
}

enum parse_status resp_parse(struct resp_parser *parser, const struct resp_limits *limits, uint8_t *buf,
                             size_t len, struct request *request, size_t *consumed)
{
    size_t pos = 0;
    enum parse_status status;

    if (__builtin_expect(parser->wanted == 0 && parser->seen == 0 && !parser->swallowing, 1) &&
        (*consumed = parse_plain(limits, buf, len, request)) != 0)
        return PARSE_DONE;
    *consumed = 0;
    if (len < parser->wanted)
        return PARSE_MORE;
    if (__builtin_expect(parser->swallowing, 0))
        return swallow(parser, limits, buf, len, consumed);
    if (parser->seen != 0)
        return resume(parser, limits, buf, len, request, consumed);
    if (len == 0)
        return more(parser, 1);
    if (buf[0] != '*')
        return parse_inline(parser, buf, len, request, consumed);

    status = read_word_count(parser, limits, buf, len, &pos);
    if (status != PARSE_DONE)
        return status;
    if (parser->words == 0) {
        start_over(parser);
        *consumed = pos;
        return PARSE_NOTHING;
    }
    if (parser->words > request->argv_max) {
        parser->seen = pos;
        parser->words_left = parser->words;
        return resume(parser, limits, buf, len, request, consumed);
    }
    status = walk_words(parser, limits, buf, len, &pos, parser->words, request->argv);
    if (status == PARSE_REFUSED)
        return refused(parser, request, pos, consumed);
    if (status != PARSE_DONE)
        return status;
    parser->wanted = 0;
    return whole(request, parser->words, pos, consumed);
}

static inline uint8_t *put_bytes(uint8_t *p, const void *from, size_t len)
{
    if (len != 0)
        memcpy(p, from, len);
    return p + len;
}

uint8_t *resp_put_simple(uint8_t *p, struct slice text)
{
    *p++ = '+';
    return resp_put_eol(put_bytes(p, text.data, text.len));
}

uint8_t *resp_put_error(uint8_t *p, struct slice text)
{
    *p++ = '-';
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        *p++ = c == '\r' || c == '\n' ? ' ' : c;
    }
    return resp_put_eol(p);
}

uint8_t *resp_put_integer(uint8_t *p, int64_t v)
{
    if (v >= 0)
        return resp_put_header(p, ':', (uint64_t)v);
    *p++ = ':';
    p += i64_to_text(p, v);
    return resp_put_eol(p);
}

uint8_t *resp_put_bulk(uint8_t *p, struct slice data)
{
    p = resp_put_header(p, '$', data.len);
    return resp_put_eol(put_bytes(p, data.data, data.len));
}

uint8_t *resp_put_null(uint8_t *p, int proto)
{
    return proto >= 3 ? put_bytes(p, "_\r\n", 3) : put_bytes(p, "$-1\r\n", 5);
}

uint8_t *resp_put_null_array(uint8_t *p, int proto)
{
    return proto >= 3 ? put_bytes(p, "_\r\n", 3) : put_bytes(p, "*-1\r\n", 5);
}

uint8_t *resp_put_array(uint8_t *p, size_t n)
{
    return resp_put_header(p, '*', n);
}

uint8_t *resp_put_map(uint8_t *p, int proto, size_t n)
{
    return proto >= 3 ? resp_put_header(p, '%', n) : resp_put_header(p, '*', 2 * n);
}

uint8_t *resp_put_set(uint8_t *p, int proto, size_t n)
{
    return resp_put_header(p, proto >= 3 ? '~' : '*', n);
}

uint8_t *resp_put_push(uint8_t *p, int proto, size_t n)
{
    return resp_put_header(p, proto >= 3 ? '>' : '*', n);
}

uint8_t *resp_put_boolean(uint8_t *p, int proto, bool v)
{
    if (proto >= 3)
        return put_bytes(p, v ? "#t\r\n" : "#f\r\n", 4);
    return put_bytes(p, v ? ":1\r\n" : ":0\r\n", 4);
}

uint8_t *resp_put_double(uint8_t *p, int proto, double v)
{
    char text[32];
    size_t len;

    if (isnan(v))
        len = (size_t)snprintf(text, sizeof text, "nan"); /* never "-nan" */
    else
        len = (size_t)snprintf(text, sizeof text, "%.17g", v);
    if (proto < 3)
        return resp_put_bulk(p, (struct slice){(const uint8_t *)text, len});
    *p++ = ',';
    return resp_put_eol(put_bytes(p, text, len));
}

uint8_t *resp_put_verbatim(uint8_t *p, int proto, const char *format, struct slice text)
{
    if (proto < 3)
        return resp_put_bulk(p, text);
    p = resp_put_header(p, '=', text.len + 4);
    p = put_bytes(p, format, 3);
    *p++ = ':';
    return resp_put_eol(put_bytes(p, text.data, text.len));
}
