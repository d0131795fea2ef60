/* key_label.h - how the messages of `corral` name keys.
 *
 * The key of a session is a credential, and the output of a tool ends up in logs and in mails of cron. So a
 * kept key is named by the beginning of its hash, like sha256:2c26b46b68ffc68f, unless the user asks for it.
 */
#ifndef CORRAL_TOOL_KEY_LABEL_H
#define CORRAL_TOOL_KEY_LABEL_H

#include "server/base/escape.h"

/* Keys that match this pattern are shown. It must stay valid, and may be NULL. */
void key_labels_show(const char *pattern);
/* At first, all keys count as kept. After this call, only those that one of these values of the option keep
 * names. The values must stay valid. */
void key_labels_hide_only(const char *keep, const char *other_keep);

/* Returns the escaped key, or its hash. The text is valid until the end of the block. */
#define KEY_LABEL(db, key) key_label((db), (key), (char[LOG_TEXT_MAX]){0})
const char *key_label(unsigned db, struct slice key, char text[LOG_TEXT_MAX]);
/* The same for a server's error about this key, which may quote it. */
#define KEY_ERROR(db, key, error) key_error((db), (key), (error), (char[LOG_TEXT_MAX]){0})
const char *key_error(unsigned db, struct slice key, const char *error, char text[LOG_TEXT_MAX]);

/* Returns true if the text is the hash by which messages name this key. */
bool key_has_hash(struct slice key, const char *text);
/* If a hash was printed, says what it is, and how to see the keys. */
void key_labels_explain(void);

#endif
