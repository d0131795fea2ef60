/* inside.h - shared by the files of this folder: the struct of the interpreter, and functions that one file
 * provides for the others. */
#ifndef CORRAL_LUA_INSIDE_H
#define CORRAL_LUA_INSIDE_H

#include <lauxlib.h>
#include <lua.h>

#include "server/base/gate.h"
#include "server/base/table.h"
#include "server/core/command.h"
#include "server/core/libraries.h"
#include "server/command/admission/admission.h"
#include "server/nodes/handover/joint/read_ahead.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/script/script.h"
#include "server/script/undo.h"

/* The text of a script, and the Lua function that this worker has compiled from it. */
struct compiled {
    struct script *script; /* pinned */
    int function;          /* its index in the Lua registry */
    bool declares;         /* the text begins with "#!lua", so its flags are known */
    bool no_writes, allows_oom;
    bool keeps_to_keys;  /* see key_proof.h */
    bool is_of_one_slot; /* see struct run */
    UT_hash_handle by_sha, by_text;
};

/* A function that a library has registered for FCALL. */
struct registered {
    /* the name in lower case; the name as the library wrote it; NULL if there is no description */
    char *name, *shown, *description;
    int callback; /* its index in the Lua registry */
    unsigned flags;
    bool keeps_to_keys;  /* see key_proof.h */
    bool is_of_one_slot; /* see struct run */
    UT_hash_handle hh;
};

/* The running script. */
struct run {
    struct exec *x;
    const struct session *session; /* the session of a paused script, otherwise NULL */
    const char *name;              /* the SHA-1 of the script, or the name of the function */
    const struct request *rq;      /* the request that has started it */
    uint32_t keys;                 /* how many keys it has declared */
    int args;                      /* number of arguments on the Lua stack at the start */
    size_t growth_bytes;           /* of Lua's memory; see net/flow/growth.h */
    bool read_only, has_written;
    bool declares; /* it has flags, so it is refused at once if memory is full and they do not allow this */
    struct admission admission;
    bool within_exec; /* runs within EXEC, where no request may wait */
    /* the script may start again from the beginning, because it has not done anything yet that must not
     * happen twice */
    bool restarts;
    uint64_t seen_guests; /* a bit for the hash of each undeclared guest that it has used */
    unsigned everywhere;  /* enum everywhere_kind of its current call */
    bool has_asked_all;   /* an earlier call was for all nodes, so a restart would repeat that work */
    bool lets_go;         /* the script will pause and continue later */
    const char *ends;     /* the reason why the script must end, even if it catches errors; or NULL */
    bool is_undone;       /* it ends, because a key has not come, and leaves no writes */
    int resp;             /* the RESP version for replies to its calls: redis.setresp() */
    int db;               /* the database of the session at the start */
    uint64_t started;     /* when the script started or last continued, in ticks (ticks.h) */
    int64_t turn_ns;      /* the same by the clock, which is slow; 0: its running time was not checked yet */
    int64_t looked_ns;    /* when its running time was last checked */
    int look_every;       /* after how many instructions the time is checked again */
    bool keeps_to_keys;   /* see key_proof.h */
    struct undo **undo;   /* its own or that of its transaction; NULL: it has none */
    /* Whether its last complete run has used the keys of only one slot. Such a script is unlikely to need
     * another node, so it saves no large items for `undo`. */
    bool *was_of_one_slot;
    struct key_place used; /* only `some`, `slot` and `many_slots` are set */
    struct read_ahead ahead;
};

/* A growing text buffer. A function that builds a text remembers `len` at its start, and sets it back at the
 * end. */
struct text {
    char *data;
    size_t len, room;
};

struct interpreter {
    struct worker *worker;
    lua_State *lua; /* the main state */
    /* the coroutine in which scripts run. After an error, it is replaced by a new one */
    lua_State *thread;
    int thread_at;                  /* its index in the Lua registry */
    int globals_at;                 /* index of the table behind _G */
    int keys_name_at, argv_name_at; /* indexes of the strings "KEYS" and "ARGV" */
    /* indexes of functions that are called with protection against errors: value_reply() and
     * sandbox_..._words() */
    int reply_at, set_words_at, pass_words_at;
    /* index of the table `redis` for scripts, and of the one for loading libraries */
    int redis_at, library_at;
    size_t bytes, told_bytes;
    size_t limit; /* the most bytes that Lua may use while a script runs; 0 if there is no limit */
    bool refused; /* an allocation was refused because of the limit */
    uint64_t age; /* the version of the compiled scripts: see scripts.h */
    struct compiled *by_sha, *by_text;
    struct registered *functions;
    size_t described;   /* total size of the descriptions */
    bool has_functions; /* the functions of all libraries are registered */
    int64_t load_until_ns;
    struct run run;
    struct undo_budget undo_budget;
    const char *stack_end; /* functions in C that call themselves may use the C stack down to this address */
    struct text text;      /* buffer in which C functions build texts */
    size_t work;           /* work that C functions have done since the clock was last checked */
    struct out reply;      /* the reply to the last call */
    struct slice *words;   /* the words of a call */
    uint32_t words_max;
    unsigned short rng[3]; /* state of math.random() */
};

/* Returns the interpreter to which a Lua state belongs. */
struct interpreter *interpreter_of(lua_State *lua);

/* Returns the interpreter of the worker, after removing scripts that were deleted. Returns NULL if there is
 * not enough memory. Then the client has already got the error. */
struct interpreter *interpreter_for(struct exec *x);
/* Calls the function at this index of the Lua registry with `argument`, and with the limit lua-memory-limit.
 * Returns false if there is not enough memory. Then the client has already got the error. */
bool interpreter_try(struct interpreter *i, struct exec *x, int function_at, const void *argument);
/* Runs the function on the stack of the coroutine. Its arguments are on the stack, too. */
void interpreter_start(struct interpreter *i, struct exec *x, const struct script_call *call,
                       const struct run *run);
/* Ends the running script, even if it catches errors. Does not return. */
void interpreter_end(lua_State *lua, struct interpreter *i, const char *why);
/* Functions in C that may take long call interpreter_spend() with the number of bytes or steps that they have
 * done. Now and then, it checks the clock, and raises a Lua error if the script must end. */
enum { WORK_PER_LOOK = 200000 };
void interpreter_look(lua_State *lua);
static inline void interpreter_spend(lua_State *lua, struct interpreter *i, size_t work)
{
    if ((i->work += work) >= WORK_PER_LOOK)
        interpreter_look(lua);
}
/* For functions in C that call themselves. Returns false if they must stop because the C stack is nearly used
 * up. The rest of the stack is reserved for Lua itself, whose recursion is limited. */
static inline bool interpreter_has_stack(const struct interpreter *i)
{
    return (const char *)__builtin_frame_address(0) > i->stack_end;
}
/* Cuts the next word off a line that begins with "#!lua". */
struct slice shebang_word(struct slice *line);

/* ---- functions.c ---- */
int functions_register(lua_State *lua);
/* Returns NULL if there is no such function. */
struct registered *functions_find(struct interpreter *i, struct slice name);
void functions_forget(struct registered **functions);

/* Lua writes this text in front of the line number in an error. */
#define NAME_OF_SCRIPTS   "@user_script"
#define NAME_OF_LIBRARIES "@user_function"

/* ---- sandbox.c: what scripts can use ---- */

/* Prepares a new Lua state. May raise a Lua error. */
void sandbox_fill(lua_State *lua, struct interpreter *i);
/* Raises an error if the table at index `at` is read-only. */
void sandbox_refuse_shield(lua_State *lua, int at);
/* Call these with interpreter_try() and a struct script_call. sandbox_set_words() sets KEYS and ARGV for a
 * script. sandbox_pass_words() sets "keys" and "args" in the registry for a function. */
int sandbox_set_words(lua_State *lua);
int sandbox_pass_words(lua_State *lua);
/* Removes KEYS and ARGV. */
void sandbox_hide_words(lua_State *lua);
/* While a library is loaded (`on`), the table `redis` can register functions, but cannot call commands. */
void sandbox_for_library(struct interpreter *i, bool on);

/* ---- calls.c: the table `redis` ---- */

void calls_open(lua_State *lua, bool for_library); /* pushes the table onto the stack */
/* Pushes an error as a table. `text` begins with the error code, "ERR ...". */
void calls_push_error(lua_State *lua, const char *text);

/* ---- values.c ---- */

/* Cuts the first reply off `left`, and pushes it as a Lua value. */
void value_push(lua_State *lua, struct slice *left);
/* Writes the value on top of the stack as a reply. The value stays on the stack. */
void value_reply(lua_State *lua, struct exec *x, int resp);

/* Writes an error reply. Its text comes from the value on top, which can be a table with the field `err`.
 * Otherwise, `text` is used. If the error is the reply to a command that the script has called, it was
 * already counted for INFO errorstats. */
void value_reply_error(lua_State *lua, struct exec *x, const char *text);

/* ---- text.c ---- */

/* Makes room for n more bytes and one additional byte. Returns where they begin. Raises a Lua error if the
 * text would exceed the limit. */
char *text_grow(lua_State *lua, struct text *t, size_t n);
static inline char *text_room(lua_State *lua, struct text *t, size_t n)
{
    return t->room - t->len > n ? t->data + t->len : text_grow(lua, t, n);
}
static inline void text_add(lua_State *lua, struct text *t, const void *bytes, size_t n)
{
    memcpy(text_room(lua, t, n), bytes, n);
    t->len += n;
}
/* Pushes everything that was added since `from` as a string, and removes it from the buffer. */
void text_push(lua_State *lua, struct text *t, size_t from);
/* Call this between two scripts. It frees the memory if the buffer is large or if `all` is set. */
void text_clear(lua_State *lua, struct text *t, bool all);

/* ---- libraries ---- */
int json_open(lua_State *lua);
int struct_open(lua_State *lua);
int msgpack_open(lua_State *lua);
/* These two replace functions of Lua's own libraries, which must be loaded before. */
void patterns_open(lua_State *lua);
void repairs_open(lua_State *lua);

#endif
