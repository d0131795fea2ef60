#include "server/script/lua/key_proof.h"

#include <stdlib.h>

#include "server/command/atomic/used_keys.h"

enum { DUMP_BYTES_MAX = 32 * 1024, CODE_MAX = 1000, CONSTANTS_MAX = 256, REGISTERS_MAX = 256 };

/* ---- the byte code of Lua 5.1, as lua_dump() writes it ---- */

enum opcode {
    OP_MOVE = 0,
    OP_LOADK = 1,
    OP_LOADBOOL = 2,
    OP_LOADNIL = 3,
    OP_GETGLOBAL = 5,
    OP_GETTABLE = 6,
    OP_SETTABLE = 9,
    OP_NEWTABLE = 10,
    OP_SELF = 11,
    OP_ADD = 12, /* this one, OP_CONCAT and all in between compute a value */
    OP_CONCAT = 21,
    OP_JMP = 22,
    OP_EQ = 23,
    OP_LT = 24,
    OP_LE = 25,
    OP_TEST = 26,
    OP_TESTSET = 27,
    OP_CALL = 28,
    OP_TAILCALL = 29,
    OP_RETURN = 30,
    OP_SETLIST = 34,
};
enum {
    FIRST_CONSTANT = 256, /* an operand from here on is a constant, and not a register */
    JUMP_BIAS = 131071,
};

struct instruction {
    unsigned op, a, b, c, bx;
};

struct chunk {
    uint8_t dump[DUMP_BYTES_MAX];
    size_t dump_len;
    unsigned parameters, registers, code_len;
    const uint8_t *code;
    struct slice texts[CONSTANTS_MAX]; /* empty for constants of other types */
};

static int take_dump(lua_State *lua, const void *bytes, size_t len, void *arg)
{
    struct chunk *c = arg;

    (void)lua;
    if (len > sizeof c->dump - c->dump_len)
        return 1;
    if (len > 0)
        memcpy(c->dump + c->dump_len, bytes, len);
    c->dump_len += len;
    return 0;
}

/* Cuts bytes off `left`, and copies them unless `to` is NULL. */
static bool cut(struct slice *left, void *to, size_t len)
{
    if (len > left->len)
        return false;
    if (to != NULL)
        memcpy(to, left->data, len);
    *left = (struct slice){left->data + len, left->len - len};
    return true;
}

static bool cut_text(struct slice *left, struct slice *text)
{
    size_t len;

    if (!cut(left, &len, sizeof len))
        return false;
    *text = (struct slice){left->data, len > 0 ? len - 1 : 0}; /* without its NUL */
    return cut(left, NULL, len);
}

static bool cut_constant(struct slice *left, struct slice *text)
{
    uint8_t type;

    if (!cut(left, &type, 1))
        return false;
    if (type == LUA_TSTRING)
        return cut_text(left, text);
    return cut(left, NULL, type == LUA_TNUMBER ? sizeof(lua_Number) : type == LUA_TBOOLEAN);
}

/* Returns false if the function is too large, or if it was compiled by another kind of Lua. */
static bool read_chunk(struct chunk *c)
{
    static const char signature[] = LUA_SIGNATURE "\x51"; /* with its NUL, which is the official format */
    struct slice left = {c->dump, c->dump_len}, source;
    uint8_t head[12], sizes[4];
    unsigned constants;

    if (!cut(&left, head, sizeof head) || memcmp(head, signature, sizeof signature) != 0 ||
        !cut_text(&left, &source) || !cut(&left, NULL, 2 * sizeof(int)) || !cut(&left, sizes, sizeof sizes) ||
        !cut(&left, &c->code_len, sizeof(int)) || c->code_len > CODE_MAX)
        return false;
    c->parameters = sizes[1];
    c->registers = sizes[3];
    c->code = left.data;
    if (!cut(&left, NULL, c->code_len * sizeof(uint32_t)) || !cut(&left, &constants, sizeof(int)) ||
        constants > CONSTANTS_MAX)
        return false;
    for (unsigned i = 0; i < constants; i++) {
        if (!cut_constant(&left, &c->texts[i]))
            return false;
    }
    return true;
}

static struct instruction instruction_at(const struct chunk *c, unsigned at)
{
    uint32_t word;

    memcpy(&word, c->code + at * sizeof word, sizeof word);
    return (struct instruction){word & 63, word >> 6 & 255, word >> 23, word >> 14 & 511, word >> 14};
}

/* ---- what a register holds ---- */

enum {
    UNREACHED, /* no path leads to this instruction */
    KEYS_TABLE,
    REDIS_TABLE,
    REDIS_CALL,
    PERHAPS_THOSE, /* one of the last three on some path */
    /* The following values are harmless wherever they go. */
    UNKNOWN,
    DECLARED_KEY, /* or nil, for which a call fails before it executes anything */
    CONSTANT,     /* plus its number */
};
typedef uint16_t value;

static bool are_harmless(const value *registers, unsigned from, unsigned end)
{
    while (from < end && registers[from] >= UNKNOWN)
        from++;
    return from >= end;
}

static value either(value a, value b)
{
    if (a == UNREACHED || a == b)
        return b;
    return a >= UNKNOWN && b >= UNKNOWN ? UNKNOWN : PERHAPS_THOSE;
}

static value operand(const value *registers, unsigned number)
{
    return number >= FIRST_CONSTANT ? (value)(CONSTANT + number - FIRST_CONSTANT) : registers[number];
}

static bool is_named(struct slice text, const char *name)
{
    return slice_equals(text, slice_of(name));
}

/* Returns UNREACHED if the global may lead to redis.call() in some other way, like `_G` and `setmetatable`.
 */
static value global(struct slice name)
{
    static const char *const harmless[] = {"ARGV",   "tonumber", "tostring", "type",    "unpack", "select",
                                           "next",   "error",    "assert",   "math",    "string", "table",
                                           "struct", "bit",      "cjson",    "cmsgpack"};

    if (is_named(name, "KEYS"))
        return KEYS_TABLE;
    if (is_named(name, "redis") || is_named(name, "server"))
        return REDIS_TABLE;
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++) {
        if (is_named(name, harmless[i]))
            return UNKNOWN;
    }
    return UNREACHED;
}

/* Returns UNREACHED if the field may be redis.call() although this is not known. */
static value field(const struct chunk *c, value table, value index)
{
    if (table == KEYS_TABLE)
        return DECLARED_KEY;
    if (table != REDIS_TABLE || index < CONSTANT)
        return table >= UNKNOWN ? UNKNOWN : UNREACHED;
    return is_named(c->texts[index - CONSTANT], "call") || is_named(c->texts[index - CONSTANT], "pcall")
               ? REDIS_CALL
               : UNKNOWN;
}

/* ---- following the code ---- */

/* `has_more`: the results of another call follow these words, for example those of unpack(). */
static bool uses_declared_keys(const struct chunk *c, const value *words, unsigned len, bool has_more)
{
    const struct command *command =
        len > 0 && words[0] >= CONSTANT ? command_find(c->texts[words[0] - CONSTANT]) : NULL;
    struct request rq = {.argc = len};
    struct key_words keys;

    /* The remaining commands have their keys at fixed places, so their words are not needed. */
    if (command == NULL || command->keys_with != NULL || command->row_with != NULL ||
        command->database_with != NULL || !used_keys_are_named(command, &rq) ||
        (has_more && (command->last_key < 0 || (unsigned)command->last_key >= len)))
        return false;
    keys = command_keys(command, &rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        if (words[keys_word(keys, n)] != DECLARED_KEY)
            return false;
    }
    return true;
}

/* If operand B is 0, the values end with the results of the instruction before. */
static bool call(const struct chunk *c, unsigned at, value *r)
{
    struct instruction in = instruction_at(c, at);
    unsigned end = in.b > 0 ? in.a + in.b : instruction_at(c, at - 1).a;

    if (!are_harmless(r, in.a + 1, end) ||
        (r[in.a] == REDIS_CALL ? !uses_declared_keys(c, r + in.a + 1, end - in.a - 1, in.b == 0)
                               : r[in.a] < UNKNOWN))
        return false;
    for (unsigned i = in.a; i < c->registers; i++)
        r[i] = UNKNOWN;
    return true;
}

/* Changes the registers as this instruction does. Returns false if the proof fails. Without metatables,
 * operators cannot pass their operands on to a function. */
static bool execute(const struct chunk *c, unsigned at, value *r)
{
    struct instruction in = instruction_at(c, at);

    switch (in.op) {
    case OP_MOVE: r[in.a] = r[in.b]; return true;
    case OP_TESTSET: r[in.a] = either(r[in.a], r[in.b]); return true;
    case OP_LOADK: r[in.a] = (value)(CONSTANT + in.bx); return true;
    case OP_LOADNIL:
        for (unsigned i = in.a; i <= in.b; i++)
            r[i] = UNKNOWN;
        return true;
    case OP_GETGLOBAL: return (r[in.a] = global(c->texts[in.bx])) != UNREACHED;
    case OP_GETTABLE: return (r[in.a] = field(c, r[in.b], operand(r, in.c))) != UNREACHED;
    case OP_SELF:
        if (r[in.b] < UNKNOWN)
            return false;
        r[in.a] = r[in.a + 1] = UNKNOWN;
        return true;
    case OP_SETTABLE: return r[in.a] >= UNKNOWN && operand(r, in.b) >= UNKNOWN && operand(r, in.c) >= UNKNOWN;
    case OP_SETLIST: /* if operand C is 0, the next word is no instruction */
        return in.c != 0 && are_harmless(r, in.a, in.b > 0 ? in.a + in.b + 1 : instruction_at(c, at - 1).a);
    case OP_CALL:
    case OP_TAILCALL: return call(c, at, r);
    case OP_JMP: return in.bx >= JUMP_BIAS;
    case OP_EQ:
    case OP_LT:
    case OP_LE:
    case OP_TEST: return true;
    default:
        r[in.a] = UNKNOWN;
        return in.op == OP_LOADBOOL || in.op == OP_NEWTABLE || (in.op >= OP_ADD && in.op <= OP_CONCAT);
    }
}

/* `before` has the registers before each instruction. Adds one more path to one of them. */
static void lead_to(const struct chunk *c, value *before, unsigned at, const value *registers)
{
    for (unsigned i = 0; at < c->code_len && i < c->registers; i++)
        before[at * c->registers + i] = either(before[at * c->registers + i], registers[i]);
}

/* All jumps go forward, so all paths to an instruction are known when it is its turn. */
static bool follow(const struct chunk *c, value *before)
{
    value r[REGISTERS_MAX + 1] = {0};

    for (unsigned i = 0; i < c->registers; i++)
        before[i] = i == 0 && c->parameters > 0 ? KEYS_TABLE : UNKNOWN;
    for (unsigned at = 0; at < c->code_len; at++) {
        struct instruction in = instruction_at(c, at);

        memcpy(r, before + at * c->registers, c->registers * sizeof *r);
        if (r[0] == UNREACHED || in.op == OP_RETURN)
            continue;
        if (!execute(c, at, r))
            return false;
        lead_to(c, before, in.op == OP_JMP ? at + 1 + in.bx - JUMP_BIAS : at + 1, r);
        if ((in.op >= OP_EQ && in.op <= OP_TESTSET) || (in.op == OP_LOADBOOL && in.c != 0))
            lead_to(c, before, at + 2, r);
    }
    return true;
}

bool key_proof_holds(lua_State *lua)
{
    struct chunk *c = calloc(1, sizeof *c);
    value *before = NULL;
    bool holds = c != NULL && lua_dump(lua, take_dump, c) == 0 && read_chunk(c) &&
                 (before = calloc((size_t)c->code_len * c->registers, sizeof *before)) != NULL &&
                 follow(c, before);

    free(before);
    free(c);
    return holds;
}
