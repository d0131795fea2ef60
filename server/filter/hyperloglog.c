#include "server/filter/hyperloglog.h"

#include <endian.h>
#include <math.h>

#include "server/base/vector.h"

enum {
    SPARSE = 1,
    INDEX_BITS = 14,
    HIGHEST = 64 - INDEX_BITS + 1, /* the highest value of a register */
    RUN_SHORT = 64,                /* the most zeros that one byte can stand for */
    VALUE_MAX = 32,                /* the highest register in a sparse value */
    VALUE_RUN = 4,
    OUT_OF_DATE = 0x80,
};

bool hll_is_one(struct slice value)
{
    return value.len >= HLL_HEAD && memcmp(value.data, "HYLL", 4) == 0 && value.data[4] <= SPARSE &&
           (value.data[4] == SPARSE || value.len == HLL_DENSE);
}

bool hll_last(struct slice value, uint64_t *estimate)
{
    *estimate = 0;
    for (unsigned i = 0; i < 8; i++)
        *estimate |= (uint64_t)value.data[8 + i] << (8 * i);
    return (value.data[15] & OUT_OF_DATE) == 0;
}

/* ---- elements ---- */

/* MurmurHash64A, the same hash function as in redis. */
static uint64_t hash_of(struct slice s)
{
    const uint64_t m = UINT64_C(0xc6a4a7935bd1e995);
    uint64_t h = UINT64_C(0xadc83b19) ^ (s.len * m), k;
    size_t i = 0;

    for (; i + 8 <= s.len; i += 8) {
        k = 0;
        for (unsigned b = 0; b < 8; b++)
            k |= (uint64_t)s.data[i + b] << (8 * b);
        k *= m;
        k ^= k >> 47;
        h = (h ^ k * m) * m;
    }
    if (i < s.len) {
        for (unsigned b = 0; i + b < s.len; b++)
            h ^= (uint64_t)s.data[i + b] << (8 * b);
        h *= m;
    }
    h ^= h >> 47;
    h *= m;
    return h ^ (h >> 47);
}

uint8_t hll_place(struct slice element, uint32_t *index)
{
    uint64_t hash = hash_of(element);

    *index = (uint32_t)hash & (HLL_REGISTERS - 1);
    hash = hash >> INDEX_BITS | UINT64_C(1) << (64 - INDEX_BITS);
    return (uint8_t)(1 + __builtin_ctzll(hash));
}

/* ---- dense ---- */

static uint8_t dense_get(const uint8_t *registers, uint32_t index)
{
    size_t bit = (size_t)index * 6;
    unsigned two = registers[bit / 8];

    if (bit % 8 > 2)
        two |= (unsigned)registers[bit / 8 + 1] << 8;
    return two >> (bit % 8) & 63;
}

/* Sixteen registers have twelve bytes. This puts four of them into each word. It also reads the four bytes
 * before them, which always exist, unlike those behind them. */
[[gnu::always_inline]] static inline u32x4 dense_words(const uint8_t *dense)
{
    u8x16 bytes;

    memcpy(&bytes, dense - 4, sizeof bytes);
    return (u32x4)__builtin_shufflevector(bytes, bytes, 4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12, 12, 13, 14, 15,
                                          15);
}

VECTOR_CLONES static void dense_merge(uint8_t *restrict registers, const uint8_t *restrict dense)
{
    for (uint32_t i = 0; i < HLL_REGISTERS; i += sizeof(u8x32), dense += 24) {
        u32x8 four =
            __builtin_shufflevector(dense_words(dense), dense_words(dense + 12), 0, 1, 2, 3, 4, 5, 6, 7);
        u32x8 pairs = (four & 0xfff) | (four << 4 & 0xfff0000);
        u8x32 bytes = (u8x32)((pairs & 0x3f003f) | (pairs << 2 & 0x3f003f00));

        for (uint32_t k = 0; k < sizeof bytes; k++)
            registers[i + k] = bytes[k] > registers[i + k] ? bytes[k] : registers[i + k];
    }
}

VECTOR_CLONES static void dense_pack(uint8_t *dense, const uint8_t *registers)
{
    for (uint32_t i = 0; i < HLL_REGISTERS; i += sizeof(u32x4), dense += 12) {
        u32x4 four;

        memcpy(&four, registers + i, sizeof four);
        u32x4 pairs = (four & 0x3f003f) | (four >> 2 & 0xfc00fc0);
        u8x16 bytes = (u8x16)((pairs & 0xfff) | (pairs >> 4 & 0xfff000));
        bytes = __builtin_shufflevector(bytes, bytes, 0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 15, 15, 15, 15);
        memcpy(dense, &bytes, 12);
    }
}

static void dense_set(uint8_t *registers, uint32_t index, uint8_t value)
{
    size_t bit = (size_t)index * 6;
    unsigned shift = bit % 8, mask = 63U << shift, bits = (unsigned)value << shift;

    registers[bit / 8] = (uint8_t)((registers[bit / 8] & ~mask) | bits);
    if (shift > 2)
        registers[bit / 8 + 1] = (uint8_t)((registers[bit / 8 + 1] & ~(mask >> 8)) | bits >> 8);
}

/* ---- sparse: runs ---- */

struct run {
    uint32_t len; /* number of registers */
    uint8_t value;
    uint8_t bytes;
};

/* Reads the run at `at`. Returns false if it does not end before `end`. */
static inline bool run_at(const uint8_t *at, const uint8_t *end, struct run *run)
{
    if (*at & 0x80)
        *run = (struct run){(*at & 3U) + 1, (uint8_t)((*at >> 2 & 31) + 1), 1};
    else if ((*at & 0x40) == 0)
        *run = (struct run){(*at & 63U) + 1, 0, 1};
    else if (at + 1 < end)
        *run = (struct run){((*at & 63U) << 8 | at[1]) + 1, 0, 2};
    else
        return false;
    return true;
}

static uint8_t *put_run(uint8_t *to, uint32_t len, uint8_t value)
{
    if (len == 0)
        return to;
    if (value > 0) {
        *to++ = (uint8_t)(0x80U | (value - 1U) << 2 | (len - 1));
    } else if (len <= RUN_SHORT) {
        *to++ = (uint8_t)(len - 1);
    } else {
        *to++ = (uint8_t)(0x40 | (len - 1) >> 8);
        *to++ = (uint8_t)(len - 1);
    }
    return to;
}

size_t hll_make(uint8_t *value)
{
    memset(value, 0, HLL_HEAD);
    memcpy(value, "HYLL", 4);
    value[4] = SPARSE;
    return (size_t)(put_run(value + HLL_HEAD, HLL_REGISTERS, 0) - value);
}

bool hll_merge(uint8_t registers[HLL_REGISTERS], struct slice value)
{
    const uint8_t *at = value.data + HLL_HEAD, *end = value.data + value.len;
    uint32_t index = 0;
    struct run run;

    if (hll_is_dense(value)) {
        dense_merge(registers, at);
        return true;
    }
    for (; at < end; at += run.bytes, index += run.len) {
        if (!run_at(at, end, &run) || run.len > HLL_REGISTERS - index)
            return false;
        for (uint32_t i = index; i < index + run.len && run.value > 0; i++)
            registers[i] = run.value > registers[i] ? run.value : registers[i];
    }
    return index == HLL_REGISTERS;
}

void hll_become_dense(uint8_t *value, size_t *len)
{
    uint8_t registers[HLL_REGISTERS] = {0};

    if (value[4] != SPARSE)
        return;
    (void)hll_merge(registers, (struct slice){value, *len});
    dense_pack(value + HLL_HEAD, registers);
    value[4] = 0;
    *len = HLL_DENSE;
}

/* Joins neighbouring runs with the same value, but looks at only a few of them, beginning at `at`. redis has
 * the same limit, so the resulting bytes are the same. */
static void join_runs(uint8_t *value, size_t *len, uint8_t *at)
{
    enum { LOOK = 5 };
    uint8_t *end = value + *len;
    struct run a, b;

    for (unsigned i = 0; i < LOOK && at < end && run_at(at, end, &a); i++) {
        if (a.value > 0 && at + 1 < end && run_at(at + 1, end, &b) && a.value == b.value &&
            a.len + b.len <= VALUE_RUN) {
            put_run(at + 1, a.len + b.len, a.value);
            memmove(at, at + 1, (size_t)(end - at - 1));
            end--;
        } else {
            at += a.bytes;
        }
    }
    *len = (size_t)(end - value);
}

static enum hll_change raise_dense(uint8_t *value, uint32_t index, uint8_t least)
{
    if (dense_get(value + HLL_HEAD, index) >= least)
        return HLL_SAME;
    dense_set(value + HLL_HEAD, index, least);
    value[15] |= OUT_OF_DATE;
    return HLL_CHANGED;
}

static enum hll_change raise_sparse(uint8_t *value, size_t *len, uint32_t index, uint8_t least)
{
    uint8_t *at = value + HLL_HEAD, *end = value + *len, *before = at, parts[5], *to = parts;
    struct run run = {0};
    uint32_t first = 0;

    for (; at < end; before = at, at += run.bytes, first += run.len) {
        if (!run_at(at, end, &run))
            return HLL_DAMAGED;
        if (index < first + run.len)
            break;
    }
    if (at >= end)
        return HLL_DAMAGED;
    if (run.value >= least)
        return HLL_SAME;
    to = put_run(to, index - first, run.value);
    to = put_run(to, 1, least);
    to = put_run(to, first + run.len - index - 1, run.value);
    if (to - parts > run.bytes && *len + (size_t)(to - parts) - run.bytes > HLL_SPARSE_MAX) {
        hll_become_dense(value, len);
        return raise_dense(value, index, least);
    }
    memmove(at + (to - parts), at + run.bytes, (size_t)(end - at - run.bytes));
    memcpy(at, parts, (size_t)(to - parts));
    *len = *len + (size_t)(to - parts) - run.bytes;
    join_runs(value, len, before);
    value[15] |= OUT_OF_DATE;
    return HLL_CHANGED;
}

enum hll_change hll_raise(uint8_t *value, size_t *len, uint32_t index, uint8_t least)
{
    if (value[4] == SPARSE && least > VALUE_MAX)
        hll_become_dense(value, len);
    return value[4] == SPARSE ? raise_sparse(value, len, index, least) : raise_dense(value, index, least);
}

/* The bytes of a sparse value depend on the order of its changes, so they are made one by one, as in Redis.
 * Each one searches the value, so registers that are high enough are left out. */
static void raise_one_by_one(uint8_t *value, size_t *len, const uint8_t registers[HLL_REGISTERS])
{
    enum { AT_ONCE = 64 };
    uint8_t before[HLL_REGISTERS] = {};

    (void)hll_merge(before, (struct slice){value, *len});
    for (uint32_t from = 0; from < HLL_REGISTERS && value[4] == SPARSE; from += AT_ONCE) {
        if (memcmp(registers + from, before + from, AT_ONCE) == 0)
            continue;
        for (uint32_t i = from; i < from + AT_ONCE; i++)
            if (registers[i] > before[i])
                (void)hll_raise(value, len, i, registers[i]);
    }
}

void hll_raise_all(uint8_t *value, size_t *len, uint8_t registers[HLL_REGISTERS])
{
    if (value[4] == SPARSE)
        raise_one_by_one(value, len, registers);
    if (value[4] != SPARSE) {
        dense_merge(registers, value + HLL_HEAD);
        dense_pack(value + HLL_HEAD, registers);
    }
    value[15] |= OUT_OF_DATE;
}

/* ---- estimates ---- */

static double tau(double x)
{
    double y = 1, z = 1 - x, last;

    if (x == 0 || x == 1)
        return 0;
    do {
        x = sqrt(x);
        last = z;
        y *= 0.5;
        z -= (1 - x) * (1 - x) * y;
    } while (last != z);
    return z / 3;
}

static double sigma(double x)
{
    double y = 1, z = x, last;

    if (x == 1)
        return INFINITY;
    do {
        x *= x;
        last = z;
        z += x * y;
        y += y;
    } while (last != z);
    return z;
}

/* `counts` says how many registers have each value. */
static uint64_t estimate_from(const uint32_t counts[64])
{
    const double m = HLL_REGISTERS, alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    double z;

    z = m * tau((m - counts[HIGHEST]) / m);
    for (unsigned i = HIGHEST - 1; i >= 1; i--)
        z = (z + counts[i]) * 0.5;
    z += m * sigma(counts[0] / m);
    return (uint64_t)llroundl((long double)(alpha * m * m / z));
}

/* How many registers have each value. Neighbours often have the same one, so with a single table, each
 * increment would wait for the previous one. */
struct tally {
    uint32_t counts[4][64];
};

/* Counts four registers, which are `stride` bits apart. */
static inline void tally_four(struct tally *t, uint64_t bits, unsigned stride)
{
    t->counts[0][bits & 63]++;
    t->counts[1][bits >> stride & 63]++;
    t->counts[2][bits >> 2 * stride & 63]++;
    t->counts[3][bits >> 3 * stride & 63]++;
}

static uint64_t tally_estimate(struct tally *t)
{
    for (unsigned v = 0; v < 64; v++)
        t->counts[0][v] += t->counts[1][v] + t->counts[2][v] + t->counts[3][v];
    return estimate_from(t->counts[0]);
}

uint64_t hll_estimate(const uint8_t registers[HLL_REGISTERS])
{
    struct tally t = {0};
    uint32_t zeros = 0;
    uint64_t eight;

    for (uint32_t i = 0; i < HLL_REGISTERS; i += sizeof eight) {
        memcpy(&eight, registers + i, sizeof eight);
        if (eight == 0) {
            zeros += sizeof eight;
            continue;
        }
        tally_four(&t, eight, 8);
        tally_four(&t, eight >> 32, 8);
    }
    t.counts[0][0] += zeros;
    return tally_estimate(&t);
}

static uint64_t count_dense(const uint8_t *value)
{
    struct tally t = {0};
    uint64_t bits;

    /* Eight registers have six bytes. The two before them always exist, unlike those behind them. */
    for (size_t at = HLL_HEAD; at < HLL_DENSE; at += 6) {
        memcpy(&bits, value + at - 2, sizeof bits);
        tally_four(&t, le64toh(bits) >> 16, 6);
        tally_four(&t, le64toh(bits) >> 40, 6);
    }
    return tally_estimate(&t);
}

bool hll_count(struct slice value, uint64_t *estimate)
{
    const uint8_t *at = value.data + HLL_HEAD, *end = value.data + value.len;
    uint32_t counts[64] = {0}, index = 0;
    struct run run;

    if (hll_is_dense(value)) {
        *estimate = count_dense(value.data);
        return true;
    }
    for (; at < end; at += run.bytes, index += run.len) {
        if (!run_at(at, end, &run) || run.len > HLL_REGISTERS - index)
            return false;
        counts[run.value] += run.len;
    }
    if (index != HLL_REGISTERS)
        return false;
    *estimate = estimate_from(counts);
    return true;
}
