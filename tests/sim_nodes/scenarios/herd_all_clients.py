"""The herds of the seeds, with all their features and without a fault, so that each judge applies."""
import batch_forms
import herds
from machine import sleep

SETUP = {"nodes": 2, "workers": 2, "options": {"herd-protect": herds.RULE}, "herds": herds.FEATURES,
         "forms": [batch_forms.ALL] * 2}


def play(s):
    s.run_clients("herds")
    sleep(90)
