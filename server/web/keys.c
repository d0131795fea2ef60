#include "server/web/keys.h"

#include <arpa/inet.h>
#include <hiredis/hiredis.h>
#include <netinet/in.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/core/login/address_limit.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/web/own_client.h"

enum {
    CREDENTIALS_MAX = 1024,
    WORDS_SHOWN = 8, /* of each slow request */
};

/* ---- who sends the request? ---- */

/* If the node has no password, only browsers on its own machine get the data. But a web page from elsewhere
 * could change the address of its own name to that of this machine, and then read the data. So `host` must be
 * localhost or an IP address, because an attacker cannot change these. */
static bool is_own_name(const char *host)
{
    char name[INET6_ADDRSTRLEN + 1] = "";
    struct in6_addr any;
    size_t len;

    if (host == NULL)
        return false;
    if (host[0] == '[') {
        len = strcspn(++host, "]");
        snprintf(name, sizeof name, "%.*s", (int)(len < sizeof name ? len : 0), host);
        return inet_pton(AF_INET6, name, &any) == 1;
    }
    len = strcspn(host, ":");
    snprintf(name, sizeof name, "%.*s", (int)(len < sizeof name ? len : 0), host);
    return strcmp(name, "localhost") == 0 || inet_pton(AF_INET, name, &any) == 1;
}

static bool is_local(const struct sockaddr *from)
{
    struct sockaddr_storage at = {0};

    memcpy(&at, from, from->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
    return address_is_local(&at);
}

/* Decodes a header like "Basic bmFtZTpwYXNzd29yZA==" to two strings in `room`. If the name is empty, it
 * becomes that of the default user. Returns false if the header is missing or invalid. */
static bool read_credentials(const char *header, char room[CREDENTIALS_MAX], const char **name,
                             const char **password)
{
    static const char scheme[] = "Basic ";
    const char *text;
    char *colon;
    size_t len;

    if (header == NULL || strncasecmp(header, scheme, strlen(scheme)) != 0)
        return false;
    text = header + strlen(scheme);
    if (sodium_base642bin((unsigned char *)room, CREDENTIALS_MAX - 1, text, strlen(text), " ", &len, NULL,
                          sodium_base64_VARIANT_ORIGINAL) != 0)
        return false;
    room[len] = '\0';
    if (strlen(room) != len || (colon = strchr(room, ':')) == NULL)
        return false;
    *colon = '\0';
    *name = room[0] != '\0' ? room : "default";
    *password = colon + 1;
    return true;
}

/* ---- requests to the node ---- */

static bool is_refusal(const redisReply *r)
{
    return r->type == REDIS_REPLY_ERROR &&
           (strncmp(r->str, "NOAUTH", 6) == 0 || strncmp(r->str, "NOPERM", 6) == 0 ||
            strncmp(r->str, "WRONGPASS", 9) == 0);
}

/* ---- JSON ---- */

static void add(struct out *json, const char *text)
{
    out_append(json, text, strlen(text));
}

/* Writes printable text as a string. */
static void add_text(struct out *json, const char *text, size_t len)
{
    add(json, "\"");
    for (const char *at = text; at < text + len; at++) {
        if (*at == '"' || *at == '\\')
            add(json, "\\");
        out_append(json, at, 1);
    }
    add(json, "\"");
}

/* Writes a string in the same form as the log: readable, with escapes for all bytes that are not text. */
static void add_string(struct out *json, const redisReply *r)
{
    char shown[LOG_TEXT_MAX];

    escape_log((struct slice){(const uint8_t *)r->str, r->len}, shown, sizeof shown);
    add_text(json, shown, strlen(shown));
}

static void add_number(struct out *json, const char *name, long long value)
{
    char text[64];

    snprintf(text, sizeof text, "\"%s\":%lld", name, value);
    add(json, text);
}

/* HOTKEYS GET returns six elements for each key: key K db D qps Q. */
static void add_hot(struct out *json, const redisReply *hot)
{
    bool some = false;

    add(json, "\"hot\":[");
    for (size_t i = 0; hot->type == REDIS_REPLY_ARRAY && i < hot->elements; i++) {
        const redisReply *key = hot->element[i];

        if (key->type != REDIS_REPLY_ARRAY || key->elements != 6)
            continue;
        add(json, some ? ",{\"key\":" : "{\"key\":");
        add_string(json, key->element[1]);
        add(json, ",");
        add_number(json, "db", key->element[3]->integer);
        add(json, ",");
        add_number(json, "rate", key->element[5]->integer);
        add(json, "}");
        some = true;
    }
    add(json, "]");
}

static void add_slow(struct out *json, const redisReply *slow)
{
    add(json, "\"slow\":[");
    for (size_t i = 0; slow->type == REDIS_REPLY_ARRAY && i < slow->elements; i++) {
        const redisReply *entry = slow->element[i], *words = entry->element[3];

        add(json, i > 0 ? ",{" : "{");
        add_number(json, "at", entry->element[1]->integer);
        add(json, ",");
        add_number(json, "us", entry->element[2]->integer);
        add(json, ",\"words\":[");
        for (size_t w = 0; w < words->elements && w < WORDS_SHOWN; w++) {
            add(json, w > 0 ? "," : "");
            add_string(json, words->element[w]);
        }
        add(json, "],\"client\":");
        add_string(json, entry->element[4]);
        add(json, "}");
    }
    add(json, "]");
}

/* Writes an array of the lines of INFO that begin with `start`, which includes the CR LF before them. They
 * contain only printable text. */
static void add_info_lines(struct out *json, const redisReply *info, const char *start)
{
    bool some = false;

    add(json, "[");
    for (const char *at = info->type == REDIS_REPLY_ERROR ? NULL : strstr(info->str, start); at != NULL;
         at = strstr(at, start)) {
        at += 2;
        add(json, some ? "," : "");
        add_text(json, at, strcspn(at, "\r"));
        some = true;
    }
    add(json, "]");
}

static void add_prefixes(struct out *json, const redisReply *info)
{
    add(json, "\"prefixes\":");
    add_info_lines(json, info, "\r\nprefix");
}

static void add_herds(struct out *json, const redisReply *info)
{
    add(json, "\"herds\":");
    add_info_lines(json, info, "\r\nherd_advice");
}

/* CLIENT LIST returns a line for each client, which contains only printable text. */
static void add_clients(struct out *json, const redisReply *list)
{
    static const char *const fields[] = {" addr=", " name=", " cmd=", " tot-cmds=", " omem="};
    const char *line = list->type == REDIS_REPLY_ERROR ? "" : list->str, *next;

    add(json, "\"clients\":[");
    for (bool some = false; (next = strchr(line, '\n')) != NULL; some = true, line = next + 1) {
        add(json, some ? ",[" : "[");
        for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
            const char *at = memmem(line, (size_t)(next - line), fields[i], strlen(fields[i]));

            add(json, i > 0 ? "," : "");
            at = at != NULL ? at + strlen(fields[i]) : next;
            add_text(json, at, strcspn(at, " \n"));
        }
        add(json, "]");
    }
    add(json, "]");
}

/* CORRAL WHY returns lines, which contain only printable text. */
static void add_misses(struct out *json, const redisReply *why)
{
    add(json, "\"why\":[");
    for (size_t i = 0; why->type == REDIS_REPLY_ARRAY && i < why->elements; i++) {
        add(json, i > 0 ? "," : "");
        add_text(json, why->element[i]->str, why->element[i]->len);
    }
    add(json, "]");
}

static enum keys_answer ask(redisContext *node, struct out *json)
{
    static const struct {
        const char *command;
        void (*add)(struct out *json, const redisReply *reply);
        bool needed; /* users without the right to one of the others see the rest */
    } parts[] = {{"HOTKEYS GET", add_hot, true},         {"SLOWLOG GET 10", add_slow, true},
                 {"INFO prefixes", add_prefixes, false}, {"INFO herd", add_herds, false},
                 {"CLIENT LIST", add_clients, false},    {"CORRAL WHY", add_misses, false}};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        redisReply *reply = redisCommand(node, parts[i].command);
        bool refused = reply != NULL && parts[i].needed && is_refusal(reply);

        add(json, i > 0 ? "," : "{");
        if (reply != NULL && !refused)
            parts[i].add(json, reply);
        freeReplyObject(reply);
        if (reply == NULL || refused)
            return refused ? KEYS_NEED_PASSWORD : KEYS_FAILED;
    }
    add(json, "}");
    return json->failed ? KEYS_FAILED : KEYS_HERE;
}

enum keys_answer keys_write(struct server *server, const struct sockaddr *from, const char *host,
                            const char *authorization, struct out *json)
{
    char room[CREDENTIALS_MAX];
    const char *name = NULL, *password = NULL;
    bool named = read_credentials(authorization, room, &name, &password);
    enum keys_answer answer = KEYS_NEED_PASSWORD;
    redisReply *welcome = NULL;
    redisContext *node;

    if (!server_password_set(server) && option_live(&server->options, protected_mode) &&
        !(is_local(from) && is_own_name(host)))
        return KEYS_NOT_FOR_YOU;
    if ((node = own_client(server, from, is_local(from) ? STANDING_LOCAL : STANDING_REMOTE)) == NULL)
        return KEYS_FAILED;
    if (named)
        welcome = redisCommand(node, "AUTH %s %s", name, password);
    if (!named || (welcome != NULL && !is_refusal(welcome)))
        answer = ask(node, json);
    freeReplyObject(welcome);
    redisFree(node);
    sodium_memzero(room, sizeof room);
    return answer;
}
