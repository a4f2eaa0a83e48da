"""The leading master is killed under a writing mount."""

import time

from ..processes import AUTH_KEY
from ..run import Run
from ..verdict import Problems, say, wait_for
from ..volume import Volume


def kill(run: Run, volume: Volume) -> None:
    workload, problems = volume.workload, Problems()

    def change() -> bool:
        text = f"changed-{time.monotonic_ns()}"
        volume.masters.get("/vol/update", 2, name=volume.name, authKey=AUTH_KEY, description=text)
        return True

    with workload.running():
        time.sleep(3)
        change()
        leader = volume.masters.leader()
        killed = time.monotonic()
        run.cluster.kill(leader)
        wait_for("an acknowledged change", change, 120, 0.05)
        outage_s = time.monotonic() - killed
        time.sleep(15)
        count, pause_s = workload.acknowledged_between(killed, time.monotonic())
    say(
        f"leader-kill: a change was acknowledged after {outage_s:.1f} s; {count} overwrites, "
        f"longest pause {pause_s:.1f} s, {len(workload.errors)} writes failed"
    )
    problems.check(count, "no overwrite was acknowledged after the kill")
    problems.check(not workload.errors, f"writes failed: {workload.errors[:3]}")
    misread = workload.wrong_blocks(everything=True)
    problems.check(not misread, f"{len(misread)} blocks were read wrongly")
    problems.conclude()
    run.cluster.restore()
