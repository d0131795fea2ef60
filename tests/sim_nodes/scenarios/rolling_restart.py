"""A restart of one node after the other loses no key, and no client gets an error."""
SETUP = {"workers": 2}


def play(s):
    s.run_clients("values", "counters")
    for k in s.nodes.places:
        s.weather.stop([k])
        s.weather.start(k)
        s.weather.settle()
