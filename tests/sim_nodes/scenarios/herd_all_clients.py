"""The herds of the seeds, with all their features and without a fault, so that each judge applies."""
import batch_forms
import herds
from machine import sleep

SETUP = {"nodes": 2, "workers": 2, "options": {"herd-protect": herds.RULE}, "forms": [batch_forms.ALL] * 2,
         "herds": [feature for feature in herds.FEATURES if feature != "fixed addresses"]}  # it replaces the plain rule


def play(s):
    s.run_clients("herds")
    sleep(90)
