"""Keeps a verifier beside each data node, and kills or freezes one every few seconds."""

import random
import signal
import subprocess
import threading

from ..verifiers import start_verifier
from .journal import count
from .lab import Lab


def harass_verifiers(lab: Lab, dice: random.Random, finished: threading.Event) -> None:
    lab.ctl("verifier", "enable")
    key = lab.root / "verifier.key"
    key.write_text(lab.get("/verifier/key"))
    running: dict[str, subprocess.Popen[bytes]] = {}
    while not finished.wait(dice.uniform(5, 20)):
        for node in [it.addr for it in lab.nodes if it.kind == "data" and it.addr not in running]:
            running[node] = start_verifier(lab.programs.master, node, key)
        victim = running.pop(dice.choice(sorted(running)))
        if dice.random() < 0.2:
            victim.send_signal(signal.SIGSTOP)
            count("verifiers", "frozen")
            finished.wait(dice.uniform(1, 30))
        victim.kill()
        victim.wait()
        count("verifiers", "killed")
