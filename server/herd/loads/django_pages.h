/* django_pages.h - keeps the readers of Django's cache_page from overtaking the client that stores the page.
 *
 * Django caches a page in two keys. It stores a list of headers first, and the page itself with its next
 * request. Readers wait for the list. If they got it at once, they would miss the page, and render it after
 * all. The two keys may be on different nodes, so only a short pause can put these requests in order. */
#ifndef CORRAL_DJANGO_PAGES_H
#define CORRAL_DJANGO_PAGES_H

#include "server/core/exec.h"

/* Call this if a woken read has found a value. Returns true if the request now waits for another moment. */
bool django_pages_pause(struct exec *x, const struct key *key);

#endif
