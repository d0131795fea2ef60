"""protection.py - judges what the nodes have told the steps of standby_steps.py. It has no client."""
import protection_history
from workload import Workload


class Protection(Workload):
    NAME = "protection"

    def violations(self, upsets):
        return protection_history.check(self.weather.looks)

    def summary(self):
        """`play` adds these numbers up."""
        return "victims " + " ".join("%s=%d" % count for count in protection_history.victims(self.weather.looks).items())
