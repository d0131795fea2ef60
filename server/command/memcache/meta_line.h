/* meta_line.h - parses the lines of memcached's meta commands, and writes what all their replies repeat. */
#ifndef CORRAL_META_LINE_H
#define CORRAL_META_LINE_H

#include "protocol/memcache_meta.h"
#include "server/core/exec.h"

/* Returns false, and replies with an error, if the line is not valid. */
bool meta_read(struct exec *x, const struct request *rq, enum meta_verb verb, uint8_t *key_room,
               struct meta_request *meta);

static inline struct key meta_key_of(const struct exec *x, const struct request *rq,
                                     const struct meta_request *meta)
{
    return meta->key_binary ? store_key_in(x->store, x->db, meta->key) : exec_key(x, rq, 1);
}

static inline bool meta_wants(const struct meta_request *meta, uint8_t flag)
{
    for (unsigned i = 0; i < meta->flag_count; i++)
        if (meta->flags[i] == flag)
            return true;
    return false;
}

/* Returns when an item expires after the flags T and N were applied. The later flag counts. N applies only to
 * an item that was created by this request (`made`). meta_expiry_until() uses only the flags before
 * `end`, or all flags if `end` is 0. */
instant meta_expiry_until(const struct exec *x, const struct meta_request *meta, instant before, bool made,
                          uint8_t end);
instant meta_expiry_after(const struct exec *x, const struct meta_request *meta, instant before, bool made);

/* Returns true if a key contains bytes that would end a word or the line. Such keys come in base64 or from
 * redis clients. Corral always sends them in base64. */
bool meta_breaks_line(struct slice key);
/* If `flag` is O or k, writes it. Every reply contains these flags in the order in which the client sent
 * them. */
uint8_t *meta_put_echo(uint8_t *p, const struct meta_request *meta, uint8_t flag, bool key_binary);
/* Replies with a code and the repeated flags, if there is nothing else to report. */
void meta_reply_code(struct exec *x, const struct meta_request *meta, const char *code);

#endif
