/* joint_scan.h - lets SCAN list the keys that are at the joint node.
 *
 * SCAN visits one node after the other, so it would miss a key that moves between its home and the joint node
 * meanwhile. Such moves are normal in a healthy cluster. So the home always lists a key, at the place that
 * the key has in its own scan, and the joint node leaves its guests out.
 *
 * The home knows only the names of the keys that are away. So it sends TYPE for each of them to the joint
 * node, and the request waits for the replies. No key moves because of a SCAN. */
#ifndef CORRAL_JOINT_SCAN_H
#define CORRAL_JOINT_SCAN_H

#include "server/core/exec.h"

struct scan_words;

/* Implements hooks.scan_with_joint_keys: executes one call of SCAN for the keys of this node. Call it only if
 * the request may wait, or has waited. */
void joint_scan(struct exec *x, uint64_t cursor, const struct scan_words *words);
/* These two are for the part HOLDS_SCAN of a session. */
size_t joint_scan_holds(const struct session *session, size_t *blobs);
void joint_scan_end(struct session *session);

#endif
