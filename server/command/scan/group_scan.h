/* group_scan.h - lists this node's keys with some prefixes or tags, for remote/hints/group_hints.h.
 *
 * Another node asks for each page with INVALIDATEGROUP SCAN PREFIX|TAG cursor name... The page is a sequence
 * of RESP replies: for each match, the index of the name and the key; then -1, the next cursor, the node's
 * group_scan_layout(), and 1 if keys are visiting the joint node. */
#ifndef CORRAL_GROUP_SCAN_H
#define CORRAL_GROUP_SCAN_H

#include "server/core/exec.h"
#include "server/groups/groups.h"

enum { GROUP_SCAN_WORDS = 4 /* before the names */, GROUP_SCAN_TAG_BYTES = 8 };

struct group_scan {
    enum group_kind kind;
    uint8_t db;                /* the store's number */
    const struct slice *names; /* sorted by slice_compare(). Tags are given by their group_tag() */
    uint32_t len;
    uint64_t cursor;
};

/* Returns how many of the sorted names are less than `name` or equal to it. */
uint32_t group_scan_rank(const struct slice *names, uint32_t len, struct slice name);
/* Returns a hash of the holders of all slots, or 0 if keys may be moving or unserved. */
int64_t group_scan_layout(const struct worker *w);
void group_scan_page(struct worker *w, const struct group_scan *scan, struct out *page);

struct group_page_end {
    int64_t cursor, layout, has_joint_keys;
};

/* Cuts the next match from a page for so many names. If it returns false, `page` is unchanged. */
bool group_page_cut_match(struct slice *page, uint32_t names, uint32_t *index, struct slice *key);
/* Reads what follows the matches. Returns false if the page is malformed. */
bool group_page_read_end(struct slice rest, struct group_page_end *end);

bool group_scan_is_asked(const struct request *rq);
/* Replies with a page, as one bulk string. */
void group_scan_serve(struct exec *x, const struct request *rq);

#endif
