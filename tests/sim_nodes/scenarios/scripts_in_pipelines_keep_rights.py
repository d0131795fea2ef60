"""A script has only the rights of its user, at whichever node it runs, and however it gets there."""
DECLARED, UNDECLARED = "return redis.call('DEL', KEYS[1])", "return redis.call('DEL', ARGV[1])"


def play(s):
    assert s.ask(1, "ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@scripting") == "OK"
    keys = [key for k in s.nodes.places for key in (s.key_of(k, "a:"), s.key_of(k, "b:"))]
    assert s.client(1).pipeline(["SET", key, "kept"] for key in keys) == ["OK"] * len(keys)
    forms = [(DECLARED, [[1, key] for key in keys]), (DECLARED, [[2, key, keys[0]] for key in keys]),
             (UNDECLARED, [[1, key, key] for key in keys]), (UNDECLARED, [[0, key] for key in keys])]
    for k in s.nodes.places:
        client = s.client(k)
        assert client("AUTH", "reader", "any") == "OK"
        for text, calls in forms:
            for script in ["EVAL", text], ["EVALSHA", s.ask(k, "SCRIPT", "LOAD", text)]:
                requests = [[*script, *arguments] for arguments in calls]
                client.send(*requests)
                replies = [client.reply() for _ in requests] + [client.error(*request) for request in requests]
                assert all("ACL failure" in str(reply) for reply in replies), replies
    assert s.read(1, keys) == ["kept"] * len(keys)
