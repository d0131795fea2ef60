/* encoding.h - reads text files from any editor: UTF-8 or UTF-16, and LF, CR LF or CR at the end of a line.
 * A text is UTF-16 if it begins with the byte-order mark for it. Code pages with one byte for each character
 * count as UTF-8, because their ASCII characters are the same. */
#ifndef CORRAL_ENCODING_H
#define CORRAL_ENCODING_H

#include <stddef.h>

/* Returns "UTF-16LE" or "UTF-16BE" if the text begins with the two bytes of their mark, otherwise NULL. */
const char *encoding_of(const char *text, size_t len);

/* Converts a piece of a text to UTF-8, with the arguments of iconv(3). Stops when `to` is full, or at a
 * character that continues in the next piece. Returns false if the text is invalid. */
bool encoding_to_utf8(const char *encoding, const char **from, size_t *left, char **to, size_t *room);

/* Writes a character as UTF-8, and returns its length of up to 4 bytes. */
size_t encoding_put(char *to, unsigned character);

/* Converts a whole text to UTF-8 and appends a zero byte. `to` needs ENCODING_ROOM(len) bytes. A byte-order
 * mark is kept as the first character. Returns the number of bytes before the zero byte. Invalid UTF-16 is
 * copied as it is, so the caller finds zero bytes in it. */
#define ENCODING_ROOM(len) ((len) / 2 * 3 + 4)
size_t encoding_decode(const char *from, size_t len, char *to);

/* Returns the length of the byte-order mark at the beginning of a line in UTF-8, or 0. Files that were joined
 * can have such marks in the middle, too. */
size_t encoding_mark(const char *line, size_t len);
/* Returns the length of the first line, including its line end. */
size_t encoding_line(const char *text, size_t len);
/* Removes the first line from a text that ends with a zero byte, and returns this line without its byte-order
 * mark and line end. Returns NULL if there is no further line. */
char *encoding_next_line(char **text);

#endif
