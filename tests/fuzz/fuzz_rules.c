/* fuzz_rules.c - a node reads the rules about keys and the settings that another node sends. Whatever it
 * takes from them, its own message is well-formed afterwards, and describes the rules that it has. */
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/command/operator/effects.h"
#include "server/command/operator/key_rules_sync.h"
#include "server/command/settings/settings.h"
#include "server/command/users/user_files.h"
#include "server/push/event_interest.h"
#include "tests/fuzz/target.h"

static struct server server = {.options_lock = PTHREAD_MUTEX_INITIALIZER};
static struct worker worker = {.server = &server};

/* These two replace the real functions, which need a whole node. */
void server_reset_stats(struct server *s)
{
    (void)s;
}

const char *server_apply_option(struct server *s, const char *name)
{
    HOLDS(s == &server && strcmp(name, "standby") != 0);
    return NULL;
}

static void check_own_message(void)
{
    struct rules_summary own = key_rules_summary(&server), told;
    struct out message = {0};

    HOLDS(key_rules_put(&server, &message) == own.generation);
    HOLDS(key_rules_take(&worker, (struct slice){message.data, message.len}, &told));
    HOLDS(told.generation == own.generation && memcmp(told.digests, own.digests, sizeof own.digests) == 0);
    out_free(&message);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    static const struct store_config config = {.memory_max = 4 << 20, .item_max = 1 << 10, .workers = 1};
    struct rules_summary theirs;
    char err[200];

    log_set_level(LOG_LEVEL_WARNING);
    if (server.store == NULL)
        HOLDS((server.store = store_new(&config, err, sizeof err)) != NULL);
    if (server.gate == NULL)
        HOLDS((server.gate = gate_new(1)) != NULL && (server.event_interest = event_interest_new()) != NULL);
    server.last_loss = (struct last_loss){0};
    options_defaults(&server.options);
    HOLDS(users_open(&server, err, sizeof err) && settings_open(&server));
    HOLDS((server.key_rules = key_rules_new(&server.options)) != NULL);
    (void)key_rules_take(&worker, (struct slice){in, len}, &theirs);
    check_own_message();
    key_rules_free(&server.key_rules);
    settings_close(&server);
    users_close(&server);
    options_free(&server.options);
    return 0;
}
