"""However long a link was cut, it works again within a second."""
from machine import sleep
from workload import Gone


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = next(k for k in s.nodes.places if k != joint)
    keys = s.keys_of(home)

    def script_runs():
        try:
            return s.ask(joint, "EVAL", "return 1", 2, next(keys), "{06S}") == 1
        except Gone:
            return False

    for seconds in 8.1, 8.3, 8.6, 8.9:
        with s.cut([home], [joint]):
            is_cut = True

            def keep_trying():
                while is_cut or not script_runs():
                    assert not is_cut or not script_runs() or not is_cut

            works_again = s.meanwhile(keep_trying)
            sleep(seconds)
        is_cut = False
        with s.within(0.9):
            works_again()
