#include "server/web/keys.h"

#include <arpa/inet.h>
#include <hiredis/hiredis.h>
#include <jansson.h>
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

/* Shows a string in the same form as the log: readable, with escapes for all bytes that are not text. */
static json_t *shown(const redisReply *r)
{
    char text[LOG_TEXT_MAX];

    escape_log((struct slice){(const uint8_t *)r->str, r->len}, text, sizeof text);
    return json_string(text);
}

/* HOTKEYS GET returns six elements for each key: key K db D qps Q. */
static void add_hot(json_t *list, const redisReply *hot)
{
    for (size_t i = 0; i < hot->elements; i++) {
        const redisReply *key = hot->element[i];

        if (key->type == REDIS_REPLY_ARRAY && key->elements == 6)
            json_array_append_new(list,
                                  json_pack("{so sI sI}", "key", shown(key->element[1]), "db",
                                            key->element[3]->integer, "rate", key->element[5]->integer));
    }
}

static void add_slow(json_t *list, const redisReply *slow)
{
    for (size_t i = 0; i < slow->elements; i++) {
        redisReply **entry = slow->element[i]->element;
        json_t *words = json_array();

        for (size_t w = 0; w < entry[3]->elements && w < WORDS_SHOWN; w++)
            json_array_append_new(words, shown(entry[3]->element[w]));
        json_array_append_new(list, json_pack("{sI sI so so}", "at", entry[1]->integer, "us",
                                              entry[2]->integer, "words", words, "client", shown(entry[4])));
    }
}

/* Adds the lines of INFO that begin with `start`, which includes the CR LF before them. */
static void add_info_lines(json_t *list, const redisReply *info, const char *start)
{
    for (const char *at = strstr(info->str, start); at != NULL; at = strstr(at + 2, start))
        json_array_append_new(list, json_stringn(at + 2, strcspn(at + 2, "\r")));
}

static void add_prefixes(json_t *list, const redisReply *info)
{
    add_info_lines(list, info, "\r\nprefix");
}

static void add_herds(json_t *list, const redisReply *info)
{
    add_info_lines(list, info, "\r\nherd_advice");
}

/* CLIENT LIST returns a line for each client. */
static void add_clients(json_t *list, const redisReply *clients)
{
    static const char *const fields[] = {" addr=", " name=", " cmd=", " tot-cmds=", " omem="};

    for (const char *line = clients->str, *next; (next = strchr(line, '\n')) != NULL; line = next + 1) {
        json_t *client = json_array();

        for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
            const char *at = memmem(line, (size_t)(next - line), fields[i], strlen(fields[i]));

            at = at != NULL ? at + strlen(fields[i]) : next;
            json_array_append_new(client, json_stringn(at, strcspn(at, " \n")));
        }
        json_array_append_new(list, client);
    }
}

static void add_misses(json_t *list, const redisReply *why)
{
    for (size_t i = 0; i < why->elements; i++)
        json_array_append_new(list, json_stringn(why->element[i]->str, why->element[i]->len));
}

static enum keys_answer ask(redisContext *node, json_t *page)
{
    static const struct {
        const char *name, *command;
        void (*add)(json_t *list, const redisReply *reply);
        bool needed; /* users without the right to one of the others see the rest */
    } parts[] = {
        {"hot", "HOTKEYS GET", add_hot, true},
        {"slow", "SLOWLOG GET 10", add_slow, true},
        {"prefixes", "INFO prefixes", add_prefixes, false},
        {"herds", "INFO herd", add_herds, false},
        {"clients", "CLIENT LIST", add_clients, false},
        {"why", "CORRAL WHY", add_misses, false},
    };

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        redisReply *reply = redisCommand(node, parts[i].command);
        json_t *list;

        if (reply == NULL)
            return KEYS_FAILED;
        if (parts[i].needed && is_refusal(reply)) {
            freeReplyObject(reply);
            return KEYS_NEED_PASSWORD;
        }
        list = json_array();
        if (reply->type != REDIS_REPLY_ERROR)
            parts[i].add(list, reply);
        freeReplyObject(reply);
        if (json_object_set_new(page, parts[i].name, list) != 0)
            return KEYS_FAILED;
    }
    return KEYS_HERE;
}

static enum keys_answer write_page(redisContext *node, char **json)
{
    json_t *page = json_object();
    enum keys_answer answer = ask(node, page);

    if (answer == KEYS_HERE && (*json = json_dumps(page, JSON_COMPACT)) == NULL)
        answer = KEYS_FAILED;
    json_decref(page);
    return answer;
}

enum keys_answer keys_write(struct server *server, const struct sockaddr *from, const char *host,
                            const char *authorization, char **json)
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
        answer = write_page(node, json);
    freeReplyObject(welcome);
    redisFree(node);
    sodium_memzero(room, sizeof room);
    return answer;
}
