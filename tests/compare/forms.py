"""forms.py - the forms in which libraries send a batch of requests.

Each request has one key, which is its second word. Each form returns a reply for each request."""
import itertools

from lib.resp import ReplyError

# For each key, ARGV has the command, the number of further words, and these words.
SCRIPT = """
local replies, at = {}, 1
for i, key in ipairs(KEYS) do
    local last = at + 1 + ARGV[at + 1]
    replies[i] = redis.call(ARGV[at], key, unpack(ARGV, at + 2, last))
    at = last + 1
end
return replies"""


def for_each(requests, reply):
    """An error, or any other reply that is no array, applies to all requests."""
    return reply if isinstance(reply, list) else [reply] * len(requests)


def plain(client, requests):
    return [client(*words) for words in requests]


def merged(client, requests):
    """The requests have the same command and length. If it has no variant for several keys, they are sent one by one."""
    keys = [words[1] for words in requests]
    match requests[0]:
        case ["GET", _]:
            return client("MGET", *keys)
        case ["DEL", _]:
            return client("DEL", *keys)
        case ["SET", _, _, "EX", _]:
            replies = client.pipeline([["MSET", *(word for words in requests for word in words[1:3])],
                                       *(["EXPIRE", words[1], words[4]] for words in requests)])
            return next((reply for reply in replies if isinstance(reply, ReplyError)), replies[0])
    return plain(client, requests)


def multi_key(client, requests):
    runs = [list(run) for _, run in itertools.groupby(requests, lambda words: (words[0], len(words)))]
    return [reply for run in runs for reply in for_each(run, merged(client, run))]


def pipeline(client, requests):
    return client.pipeline(requests)


def transaction(client, requests):
    return for_each(requests, client.transaction(*requests) or ReplyError("EXEC has returned null without a WATCH"))


def as_script(requests):
    arguments = [word for command, _, *rest in requests for word in (command, len(rest), *rest)]
    return ["EVAL", SCRIPT, len(requests), *(words[1] for words in requests), *arguments]


def script(client, requests):
    return for_each(requests, client(*as_script(requests)))


FORMS = {"plain": plain, "multi-key": multi_key, "pipeline": pipeline, "MULTI": transaction, "script": script}
