/* watch_events.h - decodes the lines of memcached's `watch fetchers mutations deletions`:
 *
 *   ts=1339518083.107412 gid=7 type=item_get key=user%3A1 status=found clsid=1 cfd=25 size=3
 *
 * memcached logs each lookup as item_get, also the one with which a write begins. So a read is held back
 * until the next line shows that it was no such lookup. The lookups of touch and incr count as reads, and so
 * do those of delete if the server does not log deletions. */
#ifndef CORRAL_WATCH_EVENTS_H
#define CORRAL_WATCH_EVENTS_H

#include "server/traffic/traffic.h"

enum { WATCH_KEY_MAX = 250 };

/* Begins with all fields zero. */
struct watch_decoder {
    bool holds_read;
    struct traffic_event read;
    uint8_t key[WATCH_KEY_MAX];
    uint64_t connection;
    uint64_t deletes; /* the lines of that type so far */
};

bool watch_line_begins(struct slice text);
/* The line has no line end. Returns false if it says nothing about a key. */
bool watch_events(struct watch_decoder *, struct slice line, struct traffic_sink *);
/* Gives the sink the read that was held back. Call this after the last line. */
void watch_events_end(struct watch_decoder *, struct traffic_sink *);

#endif
