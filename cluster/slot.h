/* slot.h - computes the slot of a key in the same way as all redis cluster clients
 *
 * There are 16384 slots. The slot is the CRC16 of the key, with the polynomial 0x1021, the start value 0 and
 * the most significant bit first ("XMODEM": "123456789" gives 0x31c3). If the key contains a '{' and a later
 * '}' with text between them, only this text is hashed. So clients can put several keys into the same slot.
 * See "Key distribution model" in the redis cluster specification. */
#ifndef CORRAL_SLOT_H
#define CORRAL_SLOT_H

#include "protocol/bytes.h"

enum { SLOTS = 16384 };

uint16_t slot_crc16(struct slice bytes);
/* Returns the hash tag of a key. It is empty if there is none. */
struct slice slot_tag_of(struct slice key);
/* Returns 0 to SLOTS - 1. */
unsigned slot_of_key(struct slice key);

#endif
