#include "server/tool/import/source_url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/base/process/secret_file.h"
#include "server/origin/resp/redis_url.h"

/* Converts "old:6379" or "valkeys://old" to a URL that redis_url_read() accepts. */
static char *url_of(const char *word)
{
    static const char *const names[][2] = {
        {"valkey://", "redis://"}, {"valkeys://", "rediss://"}, {"", "redis://"}};
    size_t i = 0, len;
    char *url;

    if (redis_url_is(word))
        return strdup(word);
    while (strncmp(word, names[i][0], strlen(names[i][0])) != 0)
        i++;
    len = strlen(names[i][1]) + strlen(word) - strlen(names[i][0]) + 1;
    if ((url = malloc(len)) != NULL)
        snprintf(url, len, "%s%s", names[i][1], word + strlen(names[i][0]));
    return url;
}

static bool ends_with(const char *word, const char *end)
{
    return strlen(word) >= strlen(end) && strcmp(word + strlen(word) - strlen(end), end) == 0;
}

/* Returns why the word cannot be a source, or NULL if it can. */
static const char *refuse_word(const char *word)
{
    if (strstr(word, "://") == NULL &&
        (ends_with(word, ".rdb") || ends_with(word, ".aof") || access(word, F_OK) == 0))
        return "is a file, but only a running server can be read. Start a server with this file: "
               "redis-server --port 7000 --dir FOLDER --dbfilename FILE";
    if (strstr(word, "://") != NULL && !redis_url_is(word) && strncmp(word, "valkey", 6) != 0)
        return "is no url of a redis server: such a url begins with redis://, rediss:// or unix://";
    return NULL;
}

static bool names_database(const struct redis_url *to)
{
    const char *behind = strpbrk(strstr(to->shown, "://") + 3, to->path != NULL ? "?" : "/?");

    return behind != NULL && behind[1] != '\0';
}

bool source_read(char *word, struct side *source)
{
    const char *wrong = refuse_word(word);
    char *url = url_of(word), *room = url != NULL ? malloc(2 * strlen(url) + 16) : NULL, *rest = room;
    struct redis_url to;

    if (room == NULL)
        side_end(source, "cannot begin", "out of memory");
    if (wrong == NULL) {
        wrong = redis_url_read(url, &rest, &to);
        if (strchr(word, '@') != NULL)
            secret_word_hide(word);
    }
    if (wrong != NULL) {
        fprintf(stderr, "corral: %s %s\n", strchr(url, '@') == NULL ? LOG_STRING(word) : "the url", wrong);
        free(url);
        free(room);
        return false;
    }
    source->name = to.shown;
    source->has_port = to.has_port;
    source->only_db = names_database(&to) ? to.db : -1;
    source->node = (struct node){.host = to.host,
                                 .path = to.path,
                                 .port = to.port,
                                 .user = to.user != NULL ? to.user : "",
                                 .password = to.password,
                                 .tls = to.encrypted ? TLS_ALWAYS : TLS_NEVER};
    free(url);
    return true;
}
