/* needs.h - finds out which rights a request needs: for its command, its databases, its keys and its
 * channels.
 *
 * The names of commands for ACL rules, and the places of their keys, come from COMMAND INFO
 * (describe_commands.h). A memcached command needs the same rights as the redis command that does the same.
 * The column `rights` of memcache.def names it. */
#ifndef CORRAL_COMMAND_NEEDS_H
#define CORRAL_COMMAND_NEEDS_H

#include "server/access/selector.h"
#include "server/core/command.h"

/* Returns all commands of the tables, or NULL if there is no memory. The first call creates the catalogue,
 * which is never freed. */
const struct catalogue *needs_catalogue(void);

/* The rights that are enough for a request with one key, whatever its other arguments are. */
struct usual_needs {
    int row;      /* the command's row in the catalogue, or -1 if needs_find() must be asked */
    unsigned use; /* of the key: enum key_use */
};
struct usual_needs needs_usually(const struct command *command, const struct request *rq);

enum { NEEDS_FEW = 8 };
struct needs {
    struct request_rights rights;
    struct request_word *words; /* used if `few` is too small, otherwise NULL */
    struct request_word few[NEEDS_FEW];
    uint8_t decoded[COMMAND_KEY_ROOM]; /* a key that the client has sent in base64 */
};
/* `needs` contains pointers to the arguments of the request, so the request must stay valid until
 * needs_free(). `db` is the selected database. Returns false if there is no memory. */
bool needs_find(struct needs *needs, int db, const struct command *command, const struct request *rq);
void needs_free(struct needs *needs);
/* Returns the command's name as in redis, for example "config|set". */
const char *needs_name(const struct needs *needs);

#endif
