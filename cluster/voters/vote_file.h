/* vote_file.h - the file in which a voter keeps its entries (voter.h): converts between bytes and structs
 *
 * The file has a fixed size, and is overwritten in place. It consists of sectors that do not depend on each
 * other. So a torn write leaves some old sectors and some new ones, as if some requests had been lost. A
 * damaged sector means that the voter has forgotten its 12 granules. There is no second copy, because a
 * reader that fell back on an older one would take back votes. Numbers are little-endian:
 *
 *   sector = "CRLV"  version:1  place:1  first granule:2  granules:2  boots:8  record:8  list:8
 *            vote ...  zeroes  checksum:8
 *   vote   = number:8  founder:8  transfers:4  holder:8  mark:8  flags:1
 *
 * The checksum is XXH3, with a hash of the node's id as its seed. So the file of another node is invalid. */
#ifndef CORRAL_VOTE_FILE_H
#define CORRAL_VOTE_FILE_H

#include <stddef.h>

#include "cluster/node_id.h"
#include "cluster/voters/voter.h"

enum { VOTE_SECTOR_BYTES = 512, VOTES_PER_SECTOR = 12, VOTE_NO_PLACE = 255 };

struct vote_sector {
    unsigned first, granules; /* the granule of votes[0], and the number of all granules */
    unsigned place;           /* VOTE_NO_PLACE. Other values are read, but mean nothing */
    uint64_t boots;           /* names the start of the node that has written the sector */
    uint64_t record, list;    /* the number and the hash of its record of voters */
    struct vote votes[VOTES_PER_SECTOR];
};

static inline size_t vote_file_bytes(unsigned granules)
{
    return (size_t)(granules + VOTES_PER_SECTOR - 1) / VOTES_PER_SECTOR * VOTE_SECTOR_BYTES;
}

void vote_sector_write(const struct vote_sector *, const struct node_id *, uint8_t bytes[VOTE_SECTOR_BYTES]);
/* Sets the checksum. vote_sector_write() does this itself. */
void vote_sector_seal(const struct node_id *, uint8_t bytes[VOTE_SECTOR_BYTES]);
/* Returns false if the sector is damaged, belongs to another node, or has another version. */
bool vote_sector_read(const uint8_t bytes[VOTE_SECTOR_BYTES], const struct node_id *, struct vote_sector *);

#endif
