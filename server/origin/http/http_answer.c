#include "server/origin/http/http_answer.h"

#include <stdio.h>

#include <curl/curl.h>

#include "server/origin/http/cache_control.h"

enum { CLOCKS_DIFFER_S = 2 };

/* ---- header fields ---- */

static const char *const names[FIELDS] = {
    [FIELD_AGE] = "age",
    [FIELD_CACHE_CONTROL] = "cache-control",
    [FIELD_CACHE_GROUPS] = "cache-groups",
    [FIELD_CACHE_TAG] = "cache-tag",
    [FIELD_CONTENT_ENCODING] = "content-encoding",
    [FIELD_DATE] = "date",
    [FIELD_EXPIRES] = "expires",
    [FIELD_PRAGMA] = "pragma",
    [FIELD_RETRY_AFTER] = "retry-after",
    [FIELD_VARY] = "vary",
};

static enum http_field field_named(struct slice name)
{
    for (enum http_field f = FIELD_OTHER + 1; f < FIELDS; f++) {
        if (slice_is(name, names[f]))
            return f;
    }
    return FIELD_OTHER;
}

/* Returns the next word of a list without quotes. It may be empty. */
static struct slice next_word(struct slice *list)
{
    const uint8_t *comma = memchr(list->data, ',', list->len);
    size_t len = comma != NULL ? (size_t)(comma - list->data) : list->len,
           used = comma != NULL ? len + 1 : len;
    struct slice word = http_trim((struct slice){list->data, len});

    list->data += used;
    list->len -= used;
    return word;
}

static bool lists(struct slice list, const char *const *words)
{
    while (list.len > 0) {
        struct slice word = next_word(&list);

        for (const char *const *w = words; *w != NULL; w++) {
            if (slice_is(word, *w))
                return true;
        }
    }
    return false;
}

/* Reads a number of any length. Returns false if the value contains anything but digits. */
static bool read_seconds(struct slice value, int64_t *seconds)
{
    uint64_t n;

    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9')
            return false;
    }
    if (value.len > 0)
        *seconds = slice_to_u64(value, &n) && n < INT32_MAX ? (int64_t)n : INT32_MAX;
    return value.len > 0;
}

/* Gets the seconds since 1970. Returns false if the date is invalid. */
static bool read_date(struct slice value, int64_t *seconds)
{
    const int64_t year_2069 = 3124224000, year_2071 = 3187296000;
    char text[64];

    if (snprintf(text, sizeof text, "%.*s", (int)value.len, value.data) >= (int)sizeof text)
        return false;
    *seconds = curl_getdate(text, NULL);
    /* "01-Jan-70" is a common way to say "expired", but libcurl reads it as 2070. */
    if (*seconds >= year_2069 && *seconds < year_2071 && !strstr(text, "2069") && !strstr(text, "2070"))
        *seconds = 0;
    return *seconds != -1;
}

static void read_retry_after(struct http_head *h, struct slice value)
{
    if (!read_seconds(value, &h->retry_after_s))
        h->has_retry_date = read_date(value, &h->retry_date);
}

static void read_codings(struct http_head *h, struct slice list)
{
    while (list.len > 0) {
        enum content_coding coding = content_coding_named(next_word(&list));

        if (coding != CODING_NONE && h->codings_len < HTTP_CODINGS_MAX)
            h->codings[h->codings_len++] = coding;
        else if (coding != CODING_NONE)
            h->codings[HTTP_CODINGS_MAX - 1] = CODING_UNSUPPORTED;
    }
}

static void read_field(struct http_head *h, struct slice value)
{
    static const char *const no_cache[] = {"no-cache", NULL}, *const any[] = {"*", NULL};
    bool first = !h->seen[h->field];
    struct slice only = value;

    h->seen[h->field] = true;
    switch (h->field) {
    case FIELD_CACHE_CONTROL: cache_control_read(&h->control, value); return;
    case FIELD_CACHE_GROUPS: http_tags_read_strings(&h->tags, value); return;
    case FIELD_CACHE_TAG: http_tags_read_names(&h->tags, value); return;
    case FIELD_CONTENT_ENCODING: read_codings(h, value); return;
    case FIELD_PRAGMA: h->no_cache |= lists(value, no_cache); return;
    case FIELD_VARY: h->varies |= lists(value, any); return;
    case FIELD_AGE:
        if (first)
            (void)read_seconds(next_word(&only), &h->age_s);
        return;
    case FIELD_DATE:
        if (first)
            h->has_date = read_date(value, &h->date);
        return;
    case FIELD_EXPIRES:
        if (first)
            h->has_expires = read_date(value, &h->expires);
        return;
    case FIELD_RETRY_AFTER:
        if (first)
            read_retry_after(h, value);
        return;
    case FIELD_OTHER:
    case FIELDS: return;
    }
}

void http_head_line(struct http_head *h, struct slice line)
{
    const uint8_t *colon = line.len > 0 ? memchr(line.data, ':', line.len) : NULL;
    struct slice value = http_trim(line);

    if (slice_begins_with(line, slice_of("HTTP/"))) {
        *h = (struct http_head){.has_password = h->has_password};
        return;
    }
    h->over |= value.len == 0;
    if (h->over)
        return;
    if (!http_is_blank(line.data[0])) { /* otherwise the line continues the previous field */
        if (colon == NULL)
            return;
        h->field = field_named(http_trim((struct slice){line.data, (size_t)(colon - line.data)}));
        value = http_trim((struct slice){colon + 1, line.len - (size_t)(colon + 1 - line.data)});
    }
    read_field(h, value);
}

/* ---- lifetime ---- */

/* Returns how many seconds `date` is in the future, by the clock of the origin if the answer has a Date. */
static int64_t from_now(const struct http_head *h, int64_t date, instant now)
{
    return date - (h->has_date ? h->date : now.ms / 1000);
}

/* Gets the lifetime by RFC 9111 section 4.2.1. Returns false if the answer contains none. */
static bool read_lifetime(const struct http_head *h, instant now, int64_t *seconds)
{
    if (h->control.has_max_age)
        *seconds = h->control.max_age_s;
    else if (h->has_expires)
        *seconds = from_now(h, h->expires, now);
    else
        *seconds = 0; /* an Expires with an invalid date means that the answer has expired */
    if (*seconds > INT32_MAX)
        *seconds = INT32_MAX;
    return h->control.has_max_age || h->seen[FIELD_EXPIRES];
}

/* Returns the age by RFC 9111 section 4.2.3. Old caches do not send Age, but keep the Date of the first
 * answer. Small differences are ignored, because the clocks of the origin and of this node may differ. */
static int64_t age(const struct http_head *h, instant now)
{
    int64_t since_date = h->has_date ? now.ms / 1000 - h->date : 0;

    return h->seen[FIELD_AGE] ? h->age_s : since_date > CLOCKS_DIFFER_S ? since_date : 0;
}

/* Returns true if the answer may only be meant for the user whose password was sent (RFC 9111 section 3.5).
 * This is the case if it only has a lifetime. If the origin sends neither Cache-Control nor Expires, the rule
 * decides. */
static bool is_private(const struct http_head *h)
{
    return h->has_password && !h->control.is_for_all &&
           (h->seen[FIELD_CACHE_CONTROL] || h->seen[FIELD_EXPIRES]);
}

/* A cache may keep answers with these statuses even if they contain no lifetime (RFC 9110 section 15.1). */
static bool is_kept_by_default(long status)
{
    return status == 200 || status == 203 || status == 204 || status == 404 || status == 410;
}

static void read_terms(const struct http_head *h, long status, instant now, struct answer *answer)
{
    const struct cache_control *cc = &h->control;

    if (h->seen[FIELD_CACHE_TAG] || h->seen[FIELD_CACHE_GROUPS])
        answer->tags = &h->tags.all;
    answer->has_max_age = read_lifetime(h, now, &answer->max_age_s);
    answer->max_age_s -= age(h, now);
    answer->no_store = cc->no_store || is_private(h) || h->varies || h->tags.unclear ||
                       (h->no_cache && !h->seen[FIELD_CACHE_CONTROL]) ||
                       (!answer->has_max_age && !is_kept_by_default(status));
    /* s-maxage forbids expired answers, like proxy-revalidate. But if the origin also allows them explicitly,
     * this has priority. */
    answer->has_grace = cc->must_revalidate || cc->has_shared_age || cc->has_stale || cc->has_stale_error;
    if (cc->must_revalidate)
        return;
    answer->stale_s = cc->stale_s;
    answer->stale_error_s = cc->stale_error_s > cc->stale_s ? cc->stale_error_s : cc->stale_s;
}

/* ---- status codes ---- */

/* Returns true if the request may succeed later. These are the codes for too many or too early requests, and
 * all 5xx codes except 501 and 505, which mean that the server will never support the request. */
static bool will_pass(long status)
{
    return (status >= 500 && status != 501 && status != 505) || status == 408 || status == 425 ||
           status == 429;
}

/* Returns true if a write must not be sent again, because the server will never accept it, or may have
 * executed it already. All other codes say that it was not executed, and may describe a state that can
 * change, for example a wrong password, a full disk or a lock. */
static bool ends_write(long status)
{
    /* Only 307 is both temporary and certain. Many applications send 302 after they have executed a write. */
    if (status >= 300 && status < 400)
        return status != 307;
    switch (status) {
    case 400:
    case 405: /* this URL accepts no writes */
    case 406: /* concerns only the answer, so the write may have been executed */
    case 410:
    case 411:
    case 413: /* the value is too large */
    case 414:
    case 415:
    case 416:
    case 417:
    case 422:
    case 426: /* the server wants another protocol */
    case 428: /* it wants a condition */
    case 431:
    case 501:
    case 505: return true;
    default: return false;
    }
}

/* After a write, 303 only says where its result can be read (RFC 9110 section 15.4.4). */
static bool is_success(long status, enum call_kind kind)
{
    return (status >= 200 && status < 300) || (status == 303 && kind != CALL_GET);
}

enum { NO_ROOM = 507 }; /* the server has no space for writes, but still answers reads */

static enum answer_kind refusal(long status, enum call_kind kind)
{
    if (kind != CALL_GET && status == NO_ROOM)
        return ANSWER_NOT_NOW;
    if (will_pass(status))
        return ANSWER_FAILED;
    return kind == CALL_GET || ends_write(status) ? ANSWER_REFUSED : ANSWER_NOT_NOW;
}

static bool is_absent(long status)
{
    return status == 404 || status == 410;
}

/* Returns NULL if the body of a successful GET is the value, or the reason why it is not. */
static const char *no_value(long status)
{
    switch (status) {
    case 202: return ": the value is not there yet";
    case 206:
    case 226: return ": a part of the value, which nobody asked for";
    default: return NULL;
    }
}

static int64_t retry_after_s(const struct http_head *h, instant now)
{
    int64_t seconds = h->has_retry_date ? from_now(h, h->retry_date, now) : h->retry_after_s;

    return seconds > 0 ? seconds : 0;
}

void http_answer_read(const struct http_head *h, long status, enum call_kind kind, struct slice body,
                      instant now, struct answer *answer, char why[HTTP_WHY_MAX])
{
    const char *more = kind == CALL_GET ? no_value(status) : NULL;

    *answer = (struct answer){.kind = refusal(status, kind), .only_this = status != NO_ROOM, .why = why};
    if (is_success(status, kind) && more == NULL) {
        answer->kind = kind == CALL_GET ? ANSWER_VALUE : ANSWER_DONE;
        answer->existed = kind == CALL_DELETE;
        answer->value = body;
    } else if (is_absent(status) && kind != CALL_SET) {
        answer->kind = kind == CALL_GET ? ANSWER_ABSENT : ANSWER_DONE;
    } else {
        snprintf(why, HTTP_WHY_MAX, "it answered with status %ld%s", status, more != NULL ? more : "");
        answer->retry_after_s = retry_after_s(h, now);
        if (status >= 400 && answer->retry_after_s > 0)
            /* the reason is temporary; some servers send 403 for a rate limit */
            answer->kind = ANSWER_FAILED;
        return;
    }
    answer->why = NULL;
    read_terms(h, status, now, answer);
}
