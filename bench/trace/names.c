#include "bench/trace/names.h"
#include "bench/trace/size.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))

/* ---- columns ---- */

/* Names without the characters between their words. If two columns have the same meaning, the name that
 * comes first here is used. */
static const struct {
    const char *name;
    enum column column;
    bool in_web_logs;
} columns[] = {
    {"time", COLUMN_TIME, false},
    {"timestamp", COLUMN_TIME, false},
    {"optime", COLUMN_TIME, false},
    {"ts", COLUMN_TIME, false},
    {"datetime", COLUMN_TIME, false},
    {"@timestamp", COLUMN_TIME, false},
    {"timelocal", COLUMN_TIME, false},
    {"timeiso8601", COLUMN_TIME, false},
    {"msec", COLUMN_TIME, true},
    {"key", COLUMN_KEY, false},
    {"objid", COLUMN_KEY, false},
    {"objectid", COLUMN_KEY, false},
    {"object", COLUMN_KEY, false},
    {"cachekey", COLUMN_KEY, false},
    {"request", COLUMN_URL, false},
    {"requesturi", COLUMN_URL, false},
    {"httprequesturi", COLUMN_URL, false},
    {"httpurl", COLUMN_URL, false},
    {"requesturl", COLUMN_URL, false},
    {"requestpath", COLUMN_URL, false},
    {"urloriginal", COLUMN_URL, false},
    {"url", COLUMN_URL, false},
    {"uri", COLUMN_URL, false},
    {"path", COLUMN_URL, false},
    {"urlpath", COLUMN_URL, false},
    {"httprequestrequesturl", COLUMN_URL, false},
    {"clientrequesturi", COLUMN_URL, false},
    {"requrl", COLUMN_URL, false},
    {"csuristem", COLUMN_URL, false},
    {"id", COLUMN_KEY, false},
    {"httphost", COLUMN_HOST, true},
    {"requesthost", COLUMN_HOST, true},
    {"vhost", COLUMN_HOST, true},
    {"authority", COLUMN_HOST, true},
    {"urldomain", COLUMN_HOST, true},
    {"clientrequesthost", COLUMN_HOST, true},
    {"reqheadershost", COLUMN_HOST, true},
    {"host", COLUMN_HOST, true},
    {"servername", COLUMN_HOST, true},
    {"query", COLUMN_QUERY, true},
    {"querystring", COLUMN_QUERY, true},
    {"args", COLUMN_QUERY, true},
    {"urlquery", COLUMN_QUERY, true},
    {"requestquery", COLUMN_QUERY, true},
    {"requestquerystring", COLUMN_QUERY, true},
    {"uriquery", COLUMN_QUERY, true},
    {"csuriquery", COLUMN_QUERY, true},
    {"queryparams", COLUMN_QUERY, true},
    {"method", COLUMN_METHOD, true},
    {"requestmethod", COLUMN_METHOD, true},
    {"httpmethod", COLUMN_METHOD, true},
    {"httprequestmethod", COLUMN_METHOD, true},
    {"httprequestrequestmethod", COLUMN_METHOD, true},
    {"clientrequestmethod", COLUMN_METHOD, true},
    {"reqmethod", COLUMN_METHOD, true},
    {"csmethod", COLUMN_METHOD, true},
    {"verb", COLUMN_METHOD, true},
    {"status", COLUMN_STATUS, true},
    {"statuscode", COLUMN_STATUS, true},
    {"responsecode", COLUMN_STATUS, true},
    {"downstreamstatus", COLUMN_STATUS, true},
    {"httpresponsestatuscode", COLUMN_STATUS, true},
    {"httpresponsestatus", COLUMN_STATUS, true},
    {"httpstatus", COLUMN_STATUS, true},
    {"httpstatuscode", COLUMN_STATUS, true},
    {"responsestatus", COLUMN_STATUS, true},
    {"httprequeststatus", COLUMN_STATUS, true},
    {"edgeresponsestatus", COLUMN_STATUS, true},
    {"resstatuscode", COLUMN_STATUS, true},
    {"scstatus", COLUMN_STATUS, true},
    {"code", COLUMN_CODE, true},
    {"response", COLUMN_CODE, true},
    {"remote", COLUMN_VISITOR, true},
    {"remoteaddr", COLUMN_VISITOR, true},
    {"remoteip", COLUMN_VISITOR, true},
    {"remotehost", COLUMN_VISITOR, true},
    {"client", COLUMN_VISITOR, true},
    {"clientip", COLUMN_VISITOR, true},
    {"ip", COLUMN_VISITOR, true},
    {"user", COLUMN_LOGIN, true},
    {"logname", COLUMN_LOGIN, true},
    {"ident", COLUMN_LOGIN, true},
    {"rfc931", COLUMN_LOGIN, true},
    {"authuser", COLUMN_LOGIN, true},
    {"size", COLUMN_SIZE, false},
    {"objsize", COLUMN_SIZE, false},
    {"objectsize", COLUMN_SIZE, false},
    {"valuesize", COLUMN_SIZE, false},
    {"bodybytessent", COLUMN_SIZE, true},
    {"bytessent", COLUMN_SIZE, true},
    {"bytes", COLUMN_SIZE, true},
    {"responsesize", COLUMN_SIZE, true},
    {"downstreamcontentsize", COLUMN_SIZE, true},
    {"httpresponsebodybytes", COLUMN_SIZE, true},
    {"httpresponsewritten", COLUMN_SIZE, true},
    {"httprequestresponsesize", COLUMN_SIZE, true},
    {"edgeresponsebytes", COLUMN_SIZE, true},
    {"responsebytes", COLUMN_SIZE, true},
    {"scbytes", COLUMN_SIZE, true},
    {"keysize", COLUMN_KEY_SIZE, false},
    {"op", COLUMN_OP, false},
    {"operation", COLUMN_OP, false},
    {"optype", COLUMN_OP, false},
    {"requesttype", COLUMN_OP, false},
    {"ttl", COLUMN_TTL, false},
    {"count", COLUMN_COUNT, false},
    {"opcount", COLUMN_COUNT, false},
    {"cost", COLUMN_COST, false},
    {"fetchcost", COLUMN_COST, false},
    {"fetchtime", COLUMN_COST, false},
    {"filltime", COLUMN_COST, false},
};

static const struct {
    const char *name;
    uint64_t per_second;
} units[] = {
    {"s", 1},
    {"sec", 1},
    {"second", 1},
    {"seconds", 1},
    {"ms", 1000},
    {"msec", 1000},
    {"millis", 1000},
    {"milliseconds", 1000},
    {"us", 1000000},
    {"usec", 1000000},
    {"micros", 1000000},
    {"microseconds", 1000000},
    {"ns", 1000000000},
    {"nsec", 1000000000},
    {"nanos", 1000000000},
    {"nanoseconds", 1000000000},
    {"\xc2\xb5s", 1000000},
    {"100ns", 10000000},
};

static const struct {
    const char *name;
    uint64_t seconds;
} long_units[] = {{"min", 60},     {"mins", 60}, {"minutes", 60}, {"h", 3600},
                  {"hours", 3600}, {"d", 86400}, {"day", 86400},  {"days", 86400}};

uint64_t name_time_unit(struct field f, uint64_t *seconds)
{
    *seconds = 0;
    for (size_t i = 0; i < LENGTH(long_units); i++)
        if (field_is(f, long_units[i].name)) {
            *seconds = long_units[i].seconds;
            return 1;
        }
    for (size_t i = 0; i < LENGTH(units); i++)
        if (field_is(f, units[i].name))
            return units[i].per_second;
    return 0;
}

static bool is_between_words(char c)
{
    return strchr(" _-./\t", c) != NULL; /* strchr() also finds a zero byte, but the name contains none */
}

/* Finds a column in the table: "Object-ID" is stored there as objectid. */
static bool find_column(struct field f, struct column_name *found)
{
    char plain[32];
    size_t len = 0;

    for (size_t i = 0; i < f.len; i++) {
        if (is_between_words(f.at[i]))
            continue;
        if (len == sizeof(plain) - 1)
            return false;
        plain[len++] = (char)tolower((unsigned char)f.at[i]);
    }
    plain[len] = '\0';
    for (unsigned i = 0; i < LENGTH(columns); i++)
        if (strcmp(columns[i].name, plain) == 0) {
            *found =
                (struct column_name){.column = columns[i].column,
                                     .rank = i,
                                     .in_web_logs = columns[i].in_web_logs,
                                     .may_be_visitor = strcmp(plain, "host") == 0,
                                     .is_vague = strcmp(plain, "id") == 0 || strcmp(plain, "request") == 0};
            return true;
        }
    return false;
}

/* Splits "time (ms)" into the name and the text in brackets. If the closing bracket is missing, the text ends
 * with the last letter. An example is "op [0: put", where commas in the brackets were taken for
 * separators. */
static bool cut_brackets(struct field *name, struct field *inner)
{
    size_t at = 0;

    while (at < name->len && name->at[at] != '(' && name->at[at] != '[')
        at++;
    if (at == name->len)
        return false;
    *inner = (struct field){name->at + at + 1, name->len - at - 1};
    if (inner->len > 0 && strchr(")]", inner->at[inner->len - 1]) != NULL)
        inner->len--;
    *inner = field_trim(*inner);
    *name = field_trim((struct field){name->at, at});
    return true;
}

/* Splits "time_ms" into "time" and "ms". */
static bool cut_last_word(struct field *name, struct field *word)
{
    size_t at = name->len;

    while (at > 0 && !is_between_words(name->at[at - 1]))
        at--;
    if (at == 0)
        return false;
    *word = (struct field){name->at + at, name->len - at};
    name->len = at - 1;
    return true;
}

static bool is_one_word(struct field f)
{
    for (size_t i = 0; i < f.len; i++)
        if (!isalpha((unsigned char)f.at[i]))
            return false;
    return f.len > 0;
}

static bool takes_unit(struct column_name *found, struct field unit, bool in_brackets)
{
    uint64_t seconds;

    switch (found->column) {
    case COLUMN_TIME:
    case COLUMN_TTL:
        found->unit = name_time_unit(unit, &found->seconds);
        found->has_unknown_unit = found->unit == 0 && is_one_word(unit);
        /* time_min is more likely a minimum, and timestamp_day a rounded time */
        if (found->column == COLUMN_TIME && found->seconds > 0)
            return in_brackets;
        return found->unit > 0 || in_brackets;
    case COLUMN_SIZE: found->unit = size_unit(unit); return found->unit > 0;
    case COLUMN_KEY_SIZE: return size_unit(unit) == 1;
    case COLUMN_COST: return (name_time_unit(unit, &seconds) > 0 && seconds == 0) || in_brackets;
    default: return in_brackets; /* accepts "op (0: get)", but not "key_hash" */
    }
}

bool name_column(struct field f, struct column_name *found)
{
    struct field unit;
    bool in_brackets;

    f = field_trim(f);
    *found = (struct column_name){.column = COLUMN_NONE};
    if (field_is(f, "-") || find_column(f, found))
        return true;
    in_brackets = cut_brackets(&f, &unit);
    if ((in_brackets || cut_last_word(&f, &unit)) && find_column(f, found) &&
        takes_unit(found, unit, in_brackets))
        return true;
    *found = (struct column_name){.column = COLUMN_NONE};
    return false;
}

/* ---- operations ---- */

#define OP(name, op)                                                                                         \
    {                                                                                                        \
        name, sizeof(name) - 1, op                                                                           \
    }
static const struct {
    const char *name;
    size_t len;
    enum request_op op;
} ops[] = {
    OP("get", REQUEST_READ),      OP("set", REQUEST_WRITE),     OP("gets", REQUEST_READ),
    OP("read", REQUEST_READ),     OP("write", REQUEST_WRITE),   OP("delete", REQUEST_DELETE),
    OP("add", REQUEST_WRITE),     OP("replace", REQUEST_WRITE), OP("cas", REQUEST_WRITE),
    OP("append", REQUEST_WRITE),  OP("prepend", REQUEST_WRITE), OP("incr", REQUEST_WRITE),
    OP("decr", REQUEST_WRITE),    OP("mget", REQUEST_READ),     OP("get_lease", REQUEST_READ),
    OP("r", REQUEST_READ),        OP("lookup", REQUEST_READ),   OP("gat", REQUEST_READ),
    OP("put", REQUEST_WRITE),     OP("update", REQUEST_WRITE),  OP("set_lease", REQUEST_WRITE),
    OP("w", REQUEST_WRITE),       OP("touch", REQUEST_WRITE),   OP("del", REQUEST_DELETE),
    OP("remove", REQUEST_DELETE), OP("d", REQUEST_DELETE),      OP("gats", REQUEST_READ),
    OP("getex", REQUEST_READ),    OP("load", REQUEST_READ),     OP("store", REQUEST_WRITE),
    OP("insert", REQUEST_WRITE),  OP("setex", REQUEST_WRITE),   OP("psetex", REQUEST_WRITE),
    OP("setnx", REQUEST_WRITE),   OP("mset", REQUEST_WRITE),    OP("post", REQUEST_WRITE),
    OP("copy", REQUEST_WRITE),    OP("unlink", REQUEST_DELETE), OP("invalidate", REQUEST_DELETE),
    OP("head", REQUEST_OTHER),    OP("exists", REQUEST_OTHER),  OP("list", REQUEST_OTHER),
    OP("options", REQUEST_OTHER), OP("nop", REQUEST_OTHER),
};

/* Reads operations of object stores: REST.GET.OBJECT is a get. REST.GET.BUCKET and REST.GET.ACL do not ask
 * for an object. */
static bool rest_op(struct field f, enum request_op *op)
{
    static const char start[] = "REST.", end[] = ".OBJECT";
    size_t around = sizeof(start) - 1 + sizeof(end) - 1;

    if (f.len < sizeof(start) || strncasecmp(f.at, start, sizeof(start) - 1) != 0)
        return false;
    *op = REQUEST_OTHER;
    if (f.len <= around || strncasecmp(f.at + f.len - (sizeof(end) - 1), end, sizeof(end) - 1) != 0)
        return true;
    return name_op((struct field){f.at + sizeof(start) - 1, f.len - around}, op);
}

bool name_op(struct field f, enum request_op *op)
{
    for (size_t i = 0; i < LENGTH(ops); i++)
        if (ops[i].len == f.len && ops[i].name[0] == (f.at[0] | 0x20) &&
            strncasecmp(ops[i].name, f.at, f.len) == 0) {
            *op = ops[i].op;
            return true;
        }
    return rest_op(f, op);
}
