"""scripts.py - for scenarios about scripts with undeclared keys."""
import itertools

# A script that begins like this cannot undo its writes, so it waits for other nodes wherever it runs.
FINAL = "redis.call('PUBLISH', 'nowhere', string.rep('x', 40000)) "
FORMS = ("EVAL", "FCALL", "MULTI")
NUMBERS = itertools.count()


def first_run(client, form, text, declared, *arguments):
    """Returns requests that run a script which no node has run yet. It declares one key."""
    name = "script%d" % next(NUMBERS)
    if form == "FCALL":
        library = "#!lua name=%s\nredis.register_function('%s', function(KEYS, ARGV) %s end)" % (name, name, text)
        client("FUNCTION", "LOAD", library)
        return [["FCALL", name, 1, declared, *arguments]]
    request = ["EVAL", "%s -- %s" % (text, name), 1, declared, *arguments]
    return [["MULTI"], request, ["EXEC"]] if form == "MULTI" else [request]


def result(client, requests):
    """Receives the replies to these requests, and returns that of the script."""
    reply = [client.receive() for _ in requests][-1]
    return reply[-1] if len(requests) > 1 else reply
