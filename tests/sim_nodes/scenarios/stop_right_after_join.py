"""Once the log says that a node has joined, a stop hands the keys over, even if the control thread is delayed there."""
SETUP = {"nodes": 1, "spares": 1, "preempt_one_in": 4, "preempt_max": 0.002}
SCHEDULES = 4


def play(s):
    assert s.ask(1, "SET", "key", "value") == "OK"
    s.nodes.start(2)
    s.until(lambda: "member_joined" in s.log_of(1), look=0.0001)
    s.nodes.stop(1)
    s.until_stopped(1)
    assert s.ask(2, "GET", "key") == "value"
