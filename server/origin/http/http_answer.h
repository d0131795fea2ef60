/* http_answer.h - converts the status and the header of an HTTP answer to a struct answer.
 * It follows the rules for a shared cache (RFC 9111, 5861 and 9110) that keeps only bodies, and sends neither
 * conditional requests nor range requests. The lifetime of a value comes from s-maxage, max-age or Expires,
 * in this order. If there is none, the rule of the origin decides. The age of the value comes from the header
 * Age, or else from Date. Other dates are compared with the Date of the same answer, so that the clock of the
 * origin may be wrong. */
#ifndef CORRAL_ORIGIN_HTTP_ANSWER_H
#define CORRAL_ORIGIN_HTTP_ANSWER_H

#include "server/origin/backend.h"
#include "server/origin/http/cache_control.h"
#include "server/origin/http/content_coding.h"
#include "server/origin/http/http_tags.h"

enum http_field {
    FIELD_OTHER,
    FIELD_AGE,
    FIELD_CACHE_CONTROL,
    FIELD_CACHE_GROUPS,
    FIELD_CACHE_TAG,
    FIELD_CONTENT_ENCODING,
    FIELD_DATE,
    FIELD_EXPIRES,
    FIELD_PRAGMA,
    FIELD_RETRY_AFTER,
    FIELD_VARY,
    FIELDS
};

enum { HTTP_CODINGS_MAX = 4 };

/* The part of the header that was already received. Zeros mean that there is none. */
struct http_head {
    bool has_password;     /* the request contained a password; set it before the first line */
    bool over;             /* the header is complete; later lines are trailers, which are ignored */
    bool seen[FIELDS];     /* which fields have appeared; if only one is allowed, the first one counts */
    enum http_field field; /* the field of the last line */
    struct cache_control control;
    struct http_tags tags;
    int64_t age_s;
    bool has_date, has_expires, has_retry_date; /* these dates are valid */
    int64_t date, expires, retry_date;
    int64_t retry_after_s;
    bool no_cache;                                 /* from the header Pragma */
    bool varies;                                   /* the answer depends on more than the URL */
    enum content_coding codings[HTTP_CODINGS_MAX]; /* in the order in which the body was compressed */
    unsigned codings_len;
};

/* Reads one received line. A status line begins a new header, because the one before belonged to "100
 * Continue". */
void http_head_line(struct http_head *head, struct slice line);

enum { HTTP_WHY_MAX = 80 };
/* Converts the complete answer to a call of this kind. answer->tags points into `head`. If the answer is not
 * usable, `why` contains the reason. */
void http_answer_read(const struct http_head *head, long status, enum call_kind kind, struct slice body,
                      instant now, struct answer *answer, char why[HTTP_WHY_MAX]);

#endif
