"""every_command.py - sends every command in every form to one node and to three, and compares the replies."""
import hashlib
import itertools
import sys
from pathlib import Path

from command_cases import NOT_SENT, READS, REFUSED, VARYING, WITHOUT_KEYS

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import Cluster, Corral  # noqa: E402
from sim_nodes.write_cases import CASES, PARTS, TYPES, WORDS  # noqa: E402

SCRIPT, CALL = "return 1", "return redis.pcall(unpack(ARGV))"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
LIBRARY = "#!lua name=forms\nredis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}"
OTHERS = [f"other:{n}" for n in range(12)]  # keys of all nodes


def plain(client, requests, _):
    return [client(*request) for request in requests]


def pipeline(client, requests, _):
    return client.pipeline([["GET", OTHERS[0]], *requests, ["GET", OTHERS[1]]])[1:-1]


def multi(client, requests, _):
    replies = client.transaction(*requests)
    return replies if isinstance(replies, list) else [replies] * len(requests)


def between(client, requests, other, reply):
    first, *replies, last = multi(client, [other, *requests, other], None)
    assert first == last and (first == reply or isinstance(first, ReplyError)), (requests, first, last)
    return replies


def multi_with_reads(client, requests, key):
    return between(client, requests, ["MGET", *(key + other for other in OTHERS)], [None] * len(OTHERS))


def multi_with_fills(client, requests, key):
    return between(client, requests, ["SETEX", key + ":page", 600, "text"], b"OK")


def multi_with_watch(client, requests, key):
    assert client("WATCH", key, key + ":x") == b"OK"
    return between(client, requests, ["MSET", key + ":x", 1, key + ":y", 2], b"OK")


def script(client, requests, key):
    return [client("EVAL", CALL, 1, key, *request) for request in requests]


def script_in_multi(client, requests, key):
    return multi(client, [["EVAL", CALL, 1, key, *request] for request in requests], key)


FORMS = [plain, pipeline, multi, multi_with_reads, multi_with_fills, multi_with_watch, script, script_in_multi]


def requests_of(case, words):
    return [[words.get(word, word) for word in request.split()] for request in case.split("; ")]


def play(client, kind, case, form, number):
    """Returns what the case replies, and what its keys are afterwards."""
    words = {**WORDS, "SHA": SHA, "USER": client.user, **{key: f"{key}:{number}:" for key in "KJNT"}}
    client.pipeline(request for key in "KJ" for request in requests_of(TYPES[kind].create, {**words, "K": words[key]}))
    requests = requests_of(case, words)
    if "$" in requests[-1]:
        first, = plain(client, requests[:1], None)
        at = requests[1].index("$")
        requests[1][at:at + 1] = PARTS[requests[0][0]](first)
        requests = requests[1:] + requests[:1]
    replies = form(client, requests, words["K"])
    return [type(reply) if {request[0], " ".join(map(str, request))} & VARYING and not isinstance(reply, ReplyError) else reply
            for request, reply in zip(requests, replies)], client.pipeline(["TYPE", words[key]] for key in "KJN")


def connect(node, user):
    client = Client(node.port, raises=False)
    client.user = user
    assert client("ACL", "SETUSER", "limited", "on", "nopass", "~*", "&*", "+@all", "-shutdown") == b"OK"
    assert client("AUTH", user, "any") == b"OK"
    client.pipeline([["SCRIPT", "LOAD", SCRIPT], ["FUNCTION", "LOAD", "REPLACE", LIBRARY]])
    return client


def subscriber(node):
    client = Client(node.port)
    client.pipeline([["SUBSCRIBE", "news"], ["PSUBSCRIBE", "news:*"]])
    return client


def has_error(result):
    return any(isinstance(reply, ReplyError) for reply in result[0])


def main():
    cases = [(kind, case) for kind, case in CASES if case[0].isupper()]
    cases += [(kind, case) for kind in READS for case in READS[kind]] + [("string", case) for case in WITHOUT_KEYS]
    wrong, excused, numbers = [], set(), itertools.count()
    with Corral("--maxmemory", "256mb") as one, Cluster(3, "--maxmemory", "256mb") as three:
        # The numbers of pairs and of forms have no common factor, so each form meets each pair.
        logins = list(itertools.product(three.nodes, ["default", "limited"]))[1:]
        pairs = itertools.cycle([(connect(one, user), connect(node, user)) for node, user in logins])
        subscribers = [subscriber(node) for node in (one, one, *three.nodes[1:])]
        sent = {request.split()[0] for _, case in cases for request in case.split("; ")}
        known = {row[0].decode().upper() for row in next(pairs)[0]("COMMAND")}
        assert known == sent | set(NOT_SENT), known ^ (sent | set(NOT_SENT))
        for (kind, case), form in itertools.product(cases, FORMS):
            number = next(numbers)
            expected, got = (play(client, kind, case, form, number) for client in next(pairs))
            excuses = {start for start in REFUSED if start in case and (form not in (plain, pipeline) or start == "SWAPDB")}
            if got != expected and has_error(got) and excuses:
                excused |= excuses
            elif got != expected and not (has_error(expected) and "cluster support disabled" in str(expected)):
                wrong.append(f"{form.__name__}: {case}\n    one:   {expected}\n    three: {got}")
        del subscribers
    assert not wrong, "\n" + "\n".join(wrong)
    assert excused == set(REFUSED), f"these exceptions are not needed: {set(REFUSED) - excused}"


main()
