"""Without standbys, the joint node crashes while kept keys are on their way to it. Their home sets them aside, but not the
keys that it has sent and got back before."""
from last_copies import aside_files, records_in
from machine import sleep
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": {"keep": "kept:*", "pack": "no"}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 4 + 1
    earlier, small, large = s.some_keys_of(home, 3, "kept:")
    values = {earlier: "came back", small: "on its way", large: "large" * 10000}
    for key, value in values.items():
        s.store(home, [key], value)
    assert s.ask(joint, *standbys.at_joint_node("return 1", earlier)) == 1
    s.until(lambda: s.info(home, "cluster_joined_away") == 0, look=0.1)
    sleep(1)
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(["EVAL", "return 1", 3, small, large, "{06S}"])
        s.until(lambda: s.info(home, "cluster_joined_away") == 2)
        s.nodes.kill(joint)
    s.until(lambda: s.info(home, "kept_keys_set_aside") == 2, look=0.1)
    (file,) = aside_files(s.nodes)
    assert "unconfirmed" in file.name
    assert [key for key, value in values.items() if value.encode() in records_in(file)] == [small, large]
