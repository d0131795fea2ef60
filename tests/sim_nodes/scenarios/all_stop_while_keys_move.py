"""Two voters without keys stop at once. Neither may count on the other one while keys are moving between other nodes."""
SETUP = {"spares": 1, "save_files": True, "sizes": {1: {"weight": 0}, 2: {"weight": 0}},
         "options": {"cluster-handover-rate": "64kb"}}


def play(s):
    keys = ["key:%d" % n for n in range(2000)]
    s.ask(3, "MSET", *(word for key in keys for word in (key, "x" * 200)))
    s.until(lambda: s.nodes.figures(1)["seats_vouching"] == "3" and "cluster_consistency" in s.log_of(1), look=0.1)
    s.nodes.start(4)
    s.until_logged(3, "slots_lost=")
    for k in s.nodes.places:
        s.nodes.stop(k)
    s.start_all_again()
    assert s.ask(1, "EXISTS", *keys) == len(keys)
