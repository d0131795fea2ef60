#include "server/tool/args/tool_commands.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/bytes.h"
#include "server/base/check.h"
#include "server/base/text/duration.h"
#include "server/options/options_table.h"

const struct tool_command tool_commands[TOOL_COMMANDS] = {
#define COMMAND(command, word, ...) {.id = TOOL_##command, .name = word, __VA_ARGS__},
#define OPTION(...)
#include "server/tool/args/tool_commands.def"
};

const struct tool_option tool_options[TOOL_OPTIONS] = {
#define COMMAND(...)
#define OPTION(owner, option, word, text, ...)                                                               \
    {.id = OPT_##owner##_##option, .command = TOOL_##owner, .name = word, .help = text, __VA_ARGS__},
#include "server/tool/args/tool_commands.def"
};

const struct tool_command *tool_command_find(const char *name)
{
    for (size_t i = 0; i < TOOL_COMMANDS; i++) {
        if (strcmp(name, tool_commands[i].name) == 0)
            return &tool_commands[i];
    }
    return NULL;
}

/* ---- values ---- */

static bool is_listed(const char *list, const char *word)
{
    for (struct slice one; (one = list_word(&list)).len > 0;) {
        if (slice_is(one, word))
            return true;
    }
    return false;
}

static bool read_integer(const char *text, int64_t *integer)
{
    char *end;

    errno = 0;
    *integer = strtoll(text, &end, 10);
    return end != text && *end == '\0' && errno == 0;
}

static bool read_number(const char *text, double *number)
{
    char *end;

    *number = strtod(text, &end);
    return end != text && *end == '\0' && isfinite(*number);
}

static bool read_kind(const struct tool_option *o, const char *text, struct arg *value)
{
    switch (o->kind) {
    case ARG_FLAG: return text == NULL;
    case ARG_TEXT: return true;
    case ARG_CHOICE: return false;
    case ARG_PORT:
        return read_integer(text, &value->integer) && value->integer >= 1 && value->integer <= UINT16_MAX;
    case ARG_INTEGER: return read_integer(text, &value->integer);
    case ARG_NUMBER: return read_number(text, &value->number);
    case ARG_TIME: return duration_read(text, o->needs_unit, &value->ms);
    case ARG_SIZE: return option_parse_size(text, &value->bytes);
    }
    CHECK_UNREACHABLE();
}

/* Returns a valid value as a number that can be compared. */
static double magnitude(const struct tool_option *o, const char *text)
{
    struct arg value = {0};
    bool is_valid = read_kind(o, text, &value);

    CHECK(is_valid);
    return o->kind == ARG_NUMBER ? value.number
           : o->kind == ARG_SIZE ? (double)value.bytes
                                 : (double)value.integer;
}

bool tool_option_read(const struct tool_option *o, const char *text, struct arg *value)
{
    value->text = text;
    value->is_choice = o->choices != NULL && is_listed(o->choices, text);
    if (value->is_choice)
        return true;
    return read_kind(o, text, value) && (o->min == NULL || magnitude(o, text) >= magnitude(o, o->min)) &&
           (o->max == NULL || magnitude(o, text) <= magnitude(o, o->max));
}

void tool_option_describe(const struct tool_option *o, char *text, size_t room)
{
    static const char *const kinds[] = {
        [ARG_FLAG] = "no value",
        [ARG_TEXT] = "a text",
        [ARG_CHOICE] = "one of these words: ",
        [ARG_PORT] = "a number from 1 to 65535",
        [ARG_INTEGER] = "a whole number",
        [ARG_NUMBER] = "a number",
        [ARG_TIME] = "a time with a unit (ms, s, m, h or d)",
        [ARG_SIZE] = "a size such as 16mb",
    };
    const char *choices = o->choices != NULL ? o->choices : "";

    if (o->max != NULL)
        snprintf(text, room, "%s from %s to %s%s%s", kinds[o->kind], o->min != NULL ? o->min : "0", o->max,
                 o->choices != NULL ? ", or " : "", choices);
    else if (o->min != NULL)
        snprintf(text, room, "%s of at least %s", kinds[o->kind], o->min);
    else
        snprintf(text, room, "%s%s", kinds[o->kind], choices);
}
