#include "server/core/command.h"

#include <ctype.h>

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"

struct key_words command_keys(const struct command *c, const struct request *rq)
{
    uint32_t last;

    if (c->keys_with != NULL)
        return c->keys_with(rq);
    if (c->first_key <= 0 || (uint32_t)c->first_key >= rq->argc)
        return (struct key_words){0};
    last = command_last_key(c, rq->argc);
    return (struct key_words){(uint32_t)c->first_key, last < rq->argc ? last : rq->argc - 1,
                              (uint32_t)c->key_step, 0};
}

void command_spell(const char *name, char text[COMMAND_SPELLED_MAX])
{
    size_t i = 0;

    for (; name[i] != '\0' && i + 1 < COMMAND_SPELLED_MAX; i++)
        text[i] = name[i] == '|' ? ' ' : (char)toupper((unsigned char)name[i]);
    text[i] = '\0';
}

bool command_has_base64(const struct request *rq)
{
    for (uint32_t i = 2; i < rq->argc; i++) {
        if (rq->argv[i].len == 1 && rq->argv[i].data[0] == 'b')
            return true;
    }
    return false;
}

struct slice command_key(const struct command *c, const struct request *rq, uint32_t word,
                         uint8_t room[COMMAND_KEY_ROOM])
{
    struct slice key = rq->argv[word];

    static_assert((int)COMMAND_KEY_ROOM >= (int)META_KEY_ROOM, "a decoded key does not fit");
    if (c->flags & CMD_MEMCACHED && key.len > MEMCACHE_KEY_MAX)
        return (struct slice){0};
    if (c->flags & CMD_BASE64 && command_has_base64(rq))
        key = (struct slice){room, base64_decode(room, key)};
    return key.data != room || key.len > 0 ? key : (struct slice){0};
}
