/* memcached_flags.c - tells an operator who has kept memcached's command line which options to write instead.
 */
#include <ctype.h>
#include <string.h>

#include "server/options/options_table.h"

enum flag_value {
    VALUE_NONE,
    VALUE_NUMBER,
    VALUE_MEGABYTES,
    VALUE_SIZE, /* bytes, or with the suffix k or m */
    VALUE_TEXT, /* is never repeated, because it may be a password that was meant for another program */
};

static const struct flag {
    char letter;
    const char *name;
    enum flag_value value;
    const char *ours;    /* NULL: Corral has no such option */
    const char *example; /* shown if the flag's own value is not */
} flags[] = {
    {'p', "port", VALUE_NUMBER, "--memcache-port", "11211"},
    {'m', "memory-limit", VALUE_MEGABYTES, "--maxmemory", "64mb"},
    {'c', "conn-limit", VALUE_NUMBER, "--maxclients", "1024"},
    {'t', "threads", VALUE_NUMBER, "--threads", "4"},
    {'l', "listen", VALUE_TEXT, "--bind", "ADDRESS"},
    {'I', "max-item-size", VALUE_SIZE, "--max-item-size", "1mb"},
    {'u', "user", VALUE_TEXT, "--user", "NAME"},
    {'d', "daemon", VALUE_NONE, "--daemonize", "yes"},
    {'P', "pidfile", VALUE_TEXT, "--pidfile", "FILE"},
    {'s', "unix-socket", VALUE_TEXT, "--memcache-unixsocket", "PATH"},
    {'a', "unix-mask", VALUE_TEXT, "--memcache-unixsocketperm", "MODE"},
    {'v', "verbose", VALUE_NONE, "--loglevel", "verbose"},
    {'M', "disable-evictions", VALUE_NONE, "--maxmemory-policy", "noeviction"},
    {'F', "disable-flush-all", VALUE_NONE, "--memcache-flush-enabled", "no"},
    {'b', "listen-backlog", VALUE_NUMBER, "--tcp-backlog", "1024"},
    {'Y', "auth-file", VALUE_TEXT, "--memcache-auth-file", "FILE"},
    {'S', "enable-sasl", VALUE_NONE, "--requirepass", "PASSWORD"},
    {'Z', "enable-ssl", VALUE_NONE, "--memcache-tls-port", "PORT"},
    {'e', "memory-file", VALUE_TEXT, "--save-file", "FILE"},
    {'V', "version", VALUE_NONE, "--version", ""},
    {'o', "extended", VALUE_TEXT, "the options that MOVING.md lists", ""},
    {'U', "udp-port", VALUE_NUMBER, NULL, NULL},
    {'A', "enable-shutdown", VALUE_NONE, NULL, NULL},
    {'B', "protocol", VALUE_TEXT, NULL, NULL},
    {'C', "disable-cas", VALUE_NONE, NULL, NULL},
    {'D', "", VALUE_TEXT, NULL, NULL},
    {'L', "enable-largepages", VALUE_NONE, NULL, NULL},
    {'N', "napi_ids", VALUE_NUMBER, NULL, NULL},
    {'R', "max-reqs-per-event", VALUE_NUMBER, NULL, NULL},
    {'W', "disable-watch", VALUE_NONE, NULL, NULL},
    {'X', "disable-dumping", VALUE_NONE, NULL, NULL},
    {'f', "slab-growth-factor", VALUE_TEXT, NULL, NULL},
    {'i', "license", VALUE_NONE, NULL, NULL},
    {'k', "lock-memory", VALUE_NONE, NULL, NULL},
    {'n', "slab-min-size", VALUE_NUMBER, NULL, NULL},
    {'r', "enable-coredumps", VALUE_NONE, NULL, NULL},
};

/* Returns the flag with which the word begins, or NULL. *len is the length of the flag in the word. */
static const struct flag *find(const char *word, size_t *len)
{
    bool is_long = strncmp(word, "--", 2) == 0;

    if (word[0] != '-')
        return NULL;
    *len = is_long ? strcspn(word, "= ") : 2;
    for (const struct flag *f = flags; f < flags + sizeof flags / sizeof *flags; f++) {
        if (is_long && *len > 2 && strlen(f->name) == *len - 2 && memcmp(word + 2, f->name, *len - 2) == 0)
            return option_row_find(f->name) == NULL ? f : NULL;
        if (is_long || word[1] != f->letter)
            continue;
        if (f->letter == 'v')
            *len = strspn(word + 1, "v") + 1;
        /* "-port" is a typing mistake, and not -p with the value "ort" */
        return f->value == VALUE_NONE              ? (word[*len] == '\0' ? f : NULL)
               : option_row_find(word + 1) == NULL ? f
                                                   : NULL;
    }
    return NULL;
}

/* Writes the value for our option. */
static void translate(const struct flag *f, const char *value, char *out, size_t room)
{
    int digits = (int)strspn(value, "0123456789");
    char unit = (char)tolower((unsigned char)value[digits]);
    bool is_short = digits > 0 && digits < 12, is_plain = is_short && unit == '\0';

    if (is_plain && (f->value == VALUE_NUMBER || f->value == VALUE_SIZE))
        snprintf(out, room, "%s", value);
    else if (f->value == VALUE_MEGABYTES && (is_plain || (is_short && unit == 'm')))
        snprintf(out, room, "%.*smb", digits, value);
    else if (f->value == VALUE_SIZE && is_short && (unit == 'k' || unit == 'm'))
        snprintf(out, room, "%.*s%cb", digits, value, unit);
    else
        snprintf(out, room, "%s", f->example);
}

static void advise(FILE *out, const struct flag *f, const char *word, size_t len, const char *value)
{
    char ours[32];

    if (f->ours == NULL) {
        fprintf(out, " Leave out %.*s%s.", (int)len, word,
                f->letter == 'U' ? ", because Corral has no UDP" : "");
        return;
    }
    translate(f, value, ours, sizeof ours);
    if (strncmp(word, "-vv", 3) == 0)
        strcpy(ours, "debug");
    fprintf(out, " For %.*s, write %s%s%s%s.", (int)len, word, f->ours, ours[0] != '\0' ? " " : "", ours,
            f->letter == 'p' ? " (--port is for Redis clients)" : "");
}

bool memcached_flags_explain(const char *where, const char *const *words, size_t count,
                             struct option_error *err)
{
    char advice[OPTION_ERROR_MAX] = "";
    FILE *out = fmemopen(advice, sizeof advice - 1, "w");

    if (out == NULL)
        return false;
    for (size_t i = 0, len; i < count; i++) {
        const char *word = words[i], *value;
        const struct flag *f = find(word, &len);

        if (f == NULL) {
            i += i + 1 < count && strncmp(word, "--", 2) == 0 && options_is_secret(word + 2);
            continue;
        }
        value = word + len + strspn(word + len, "= ");
        if (f->value != VALUE_NONE && word[len] == '\0' && i + 1 < count)
            value = words[++i];
        advise(out, f, word, len, value);
    }
    fclose(out);
    if (advice[0] != '\0')
        option_say(err, "%sCorral does not take the flags of memcached.%s", where, advice);
    return advice[0] != '\0';
}
