/* fuzz_tool_args.c - any command line of `corral` is refused in one line, or has only words and options that
 * its command takes. */
#include "server/tool/args/args.c"
#include "server/tool/args/tool_commands.c"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    enum { WORDS_MAX = 32 };
    char *line = strndup(len > 0 ? (const char *)in : "", len), *argv[WORDS_MAX + 1] = {"corral"};
    enum args_verdict verdict;
    struct args a;
    int argc = 1;

    for (char *rest = line; rest != NULL && argc < WORDS_MAX;)
        argv[argc++] = strsep(&rest, " ");
    verdict = args_read(&a, argc, argv);
    HOLDS((verdict == ARGS_WRONG) == (a.error[0] != '\0') && strchr(a.error, '\n') == NULL);
    HOLDS(a.count + a.given_len + a.node_argc <= argc);
    HOLDS(verdict != ARGS_RUN || (a.count >= a.command->min_words && a.count <= a.command->max_words));
    for (int i = 0; verdict == ARGS_RUN && i < a.given_len; i++) {
        const struct tool_option *o = &tool_options[a.given[i].id];

        HOLDS(o->command == TOOL_any || o->command == a.command->id);
        HOLDS((o->kind == ARG_FLAG) == (a.given[i].text == NULL));
    }
    args_free(&a);
    free(line);
    return 0;
}
