"""A script of a limited user waits at the joint node for its keys. Afterwards it still has only the rights of that user."""
from dialects import read_resp


def play(s):
    joint = s.joint_node()
    here, third = (k for k in (1, 2, 3) if k != joint)
    secret, client = s.key_of(joint, "secret:"), s.client(here)
    s.store(here, [secret], "password")
    client("ACL", "SETUSER", "shop", "on", "nopass", "~shop:*", "+@all")
    client("AUTH", "shop", "any")
    for prefix, before, after in ("shop:a", [], []), ("shop:b", [["MULTI"]], [["EXEC"]]):
        keys = s.key_of(here, prefix), s.key_of(third, prefix)
        requests = [*before, ["EVAL", "return redis.call('GET', ARGV[1])", 2, *keys, secret], *after]
        client.send(*requests)
        replies = [read_resp(client.file) for _ in requests]
        assert "No permissions to access a key" in str(replies), replies
