"""The joint node is cut off while it has kept queues. If its standby takes them over, it reports nothing when it is back. If
that standby has crashed, it sets them aside."""
from machine import sleep
from scenarios.common import borrowed_queues, standbys

SETUP = {"nodes": 5, "options": {**standbys.FIVE_VOTERS["options"], **borrowed_queues.OPTIONS}}


def play(s):
    for has_standby in True, False:
        standbys.begin(s, voters=5)
        joint, home = standbys.distant_home(s)
        standby = s.nodes.standby_of(joint)
        queues = borrowed_queues.borrow(s, home, 20, 10)
        with s.cut([joint]):
            if not has_standby:
                s.nodes.kill(standby)
            s.until_agreed(*set(s.nodes.running()) - {joint})
        s.until_agreed()
        sleep(3)
        assert s.total("kept_keys_set_aside") == (0 if has_standby else len(queues))
        assert s.ask(home, "DEL", *queues) == (len(queues) if has_standby else 0)
