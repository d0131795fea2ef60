"""limits.py - lets seeds reach limits that are far away for ordinary clients and default options.

In a plan with `tight_limits`, options have their lowest values, and some keys and values have a size at or beside a
threshold of the server. The clients stay within all limits, so the judges allow nothing more than in other seeds."""
import random

SHARE = 0.5      # of the seeds
CROWDS = 0.3     # the share of those with free memory in which a crowd of clients meets back pressure
LONG_KEYS = 0.1  # the share of a client's keys that get one of KEY_LENGTHS

# The lowest value of each option, and the clients that need more
OPTIONS = {
    "client-output-buffer-limit": ("64kb", ["values", "wholes", "sessions", "writes", "errands", "last_copies", "crowds"]),
    "client-output-buffer-limit-pubsub": ("64kb", ["news", "errands"]),
    "client-query-buffer-limit": ("1mb", []),
    "client-multi-bytes-limit": ("64kb", ["values", "wholes", "sessions"]),
    "client-request-timeout": (1, []),
    "proto-max-bulk-len": ("1mb", []),
    "pubsub-max-memory": ("64kb", []),
    "push-queue-limit": ("64kb", ["errands"]),
    "script-cache-limit": ("64kb", []),
    "tracking-table-max-memory": ("64kb", []),
}
MEMCACHE_KEY_MAX, STORE_KEY_MAX = 250, 32767
KEY_LENGTHS = [MEMCACHE_KEY_MAX, MEMCACHE_KEY_MAX + 1, STORE_KEY_MAX - 1, STORE_KEY_MAX]
# At these lengths, the server changes how it stores or sends a value.
THRESHOLDS = {"PACKED_MAX": 2048, "BUNDLED_BYTES": 4096, "ASK_LARGE_BYTES": 16384, "LARGE_VALUE_BYTES": 32768}
OVERHEAD_MAX = 64  # most thresholds also count a header or the key


def switch_on(plan):
    """This choice has its own random numbers, so it changes nothing else in the plan."""
    rng = random.Random("limits: %d" % plan.seed)
    plan.tight_limits = rng.random() < SHARE
    if plan.tight_limits and rng.random() < CROWDS and not plan.is_full:
        plan.clients.append("crowds")
        plan.options["maxmemory-clients"] = "4mb"
    if plan.tight_limits:
        plan.options.update({name: lowest for name, (lowest, needy) in OPTIONS.items() if not set(needy) & set(plan.clients)})


def key_length(plan, rng, longest=STORE_KEY_MAX):
    """Returns the length to which a client pads a new key, which is usually 0."""
    if plan.tight_limits and rng.random() < LONG_KEYS:
        return rng.choice([length for length in KEY_LENGTHS if length <= longest])
    return 0


def value_length(plan, rng, usual):
    """Returns `usual`, or a length near a lower threshold. No value grows, because that would slow down the run."""
    lower = [threshold for threshold in THRESHOLDS.values() if threshold < usual]
    if plan.tight_limits and lower and rng.random() < 0.5:
        return rng.choice(lower) + rng.choice([-1, 0, 1, -rng.randint(2, OVERHEAD_MAX)])
    return usual
