/* blob.h - reference-counted memory for a large value, outside the log.
 *
 * A value that is too large for a segment gets its own blob. This may be the same buffer into which the
 * value was received, and the value is sent directly from it. So only the kernel ever copies a value of
 * 64 MiB. */
#ifndef CORRAL_BLOB_H
#define CORRAL_BLOB_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct blob {
    _Atomic uint32_t pins;
    uint16_t spent; /* see blob_note_spent() */
    _Atomic bool is_moving;
    bool is_answer;  /* it has a reply of another node, so it exists only for a client */
    size_t capacity; /* bytes at data */
    uint8_t data[];
};

/* Returns a blob with one pin, which belongs to the caller, or NULL if there is not enough memory. The
 * contents are undefined. */
struct blob *blob_new(size_t capacity);
/* The same for a collection that has arrived. If it is large, it can grow without moving. */
struct blob *blob_new_with_room(size_t capacity);
/* Notes that so many bytes of the blob are about to be copied into another blob, and that their pages are
 * returned meanwhile (base/process/spent_pages.h). So they no longer count as used memory. Only one thread at
 * a time may call this for a blob. */
void blob_note_spent(struct blob *blob, size_t bytes);
/* Notes whether the blob has a value that is on its way to another node or a file, so that no client is to
 * blame for its memory. This ends when the store takes the blob. */
void blob_set_moving(struct blob *blob, bool is_moving);
/* Adds a pin. Any thread may call this if it knows that another pin exists during the call. */
void blob_pin(struct blob *blob);
/* Removes a pin and sets *blob to NULL. The last unpin frees the memory. *blob may be NULL. */
void blob_unpin(struct blob **blob);
/* The kernel needs milliseconds to take back the pages of a very large blob. So one such blob at a time
 * *fades*: each call of blob_fade() returns one megabyte. The result is true if the caller should call it
 * again soon. blob_fade_now() returns about so many bytes at once, because they are needed. New and growing
 * blobs do this by themselves. Any thread may call both functions. */
bool blob_fade(void);
void blob_fade_now(size_t bytes);
/* Returns true if the caller's pin is the only one. Then all other threads have finished using the bytes.
 * This stays true only while no other thread can find the blob and pin it. */
bool blob_is_sole(const struct blob *blob);
/* Enlarges a blob that only the caller has pinned. Returns NULL if there is not enough memory. Then the
 * old blob stays valid. If the blob has to move, it gets enough addresses to grow up to `room` bytes
 * without moving again. These addresses use no memory until then. */
struct blob *blob_grow(struct blob *blob, size_t capacity, size_t room);
/* Returns the capacity up to which the blob can grow without moving. */
size_t blob_room(struct blob *blob);
/* Shortens a blob that only the caller has pinned, and frees the rest of its memory. The blob may move. */
struct blob *blob_shorten(struct blob *blob, size_t capacity);
/* Returns the heap bytes of all blobs of the process. */
uint64_t blob_bytes_total(void);
uint64_t blob_bytes_moving(void); /* a part of these */
/* Returns the bytes that the allocator has reserved for blobs beyond that, because it rounds up or
 * because they may grow. These are only addresses, because no thread touches them. A fading blob and spent
 * bytes count here, too, so that no item is evicted for them. */
uint64_t blob_bytes_rounding(void);

#endif
