"""Scripts and transactions wait at the joint node for a slow load. Meanwhile a node stops, so their keys move. When the
wait ends, they still get their other keys, and no error."""
from functools import partial

from machine import sleep

SETUP = {"options": {"herd-protect": "short:*; long:* park 2500 lease 5000", "cluster-handover-rate": "64kb"}}
DECLARED = "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}"


def requests_of(form, page, menu):
    return {"MULTI": [["MULTI"], ["GET", page], ["GET", menu], ["EXEC"]],
            "script": [["EVAL", DECLARED, 2, page, menu]],
            "undeclared": [["EVAL", DECLARED.replace("KEYS[2]", "ARGV[1]"), 1, page, menu]]}[form]


def last_reply(client, requests):
    client.send(*requests)
    return [client.reply() for _ in requests][-1]


def read_during_stop(s, stops_joint_node, prefix, seconds):
    joint = s.joint_node()
    home, entry = (k for k in s.nodes.places if k != joint)
    forms = ["MULTI", "script", "undeclared"] * 8
    pages = s.some_keys_of(joint, len(forms), "%s:%d:" % (prefix, stops_joint_node))
    menus = s.some_keys_of(home, len(forms), "menu:")
    s.store(home, menus, "menu")
    loader, readers, parked = s.client(entry), [], s.info(joint, "herd_parked")
    for form, page, menu in zip(forms, pages, menus):
        assert loader("GET", page) is None
        readers.append(s.meanwhile(partial(last_reply, s.client(entry), requests_of(form, page, menu))))
        sleep(seconds / len(forms))  # so the waits end at different stages of the stop
    assert s.info(joint, "herd_parked") > parked
    stopped = joint if stops_joint_node else home
    s.stop(stopped)
    wrong = [(form, reply) for form, reader in zip(forms, readers) if (reply := reader()) != [None, "menu"]]
    assert not wrong, (stops_joint_node, prefix, wrong)
    s.start(stopped)
    s.until_voting()


def play(s):
    s.store(1, ["other:%d" % i for i in range(400)], "x" * 1000)  # so that a handover takes two seconds
    for stops_joint_node in True, False:
        read_during_stop(s, stops_joint_node, "short", 0.7)
        read_during_stop(s, stops_joint_node, "long", 2.4)
