"""A process is killed while a replica moves under overwrites."""

import time

from ..api import Json
from ..move import Move
from ..run import Run
from ..verdict import Failure, Problems, require, say, wait_for
from ..volume import Volume

RESUME_S_MAX = 30
PHASES = ("waiting", "joining", "creating", "priming", "repairing", "verifying", "leaving")
# Some phases last milliseconds. A move in which one was not seen is followed by another.
MOVES_PER_PHASE_MAX = 4
POLL_S = 0.002


def old_host(run: Run, volume: Volume) -> None:
    """Kills the first host, which leads and is the source of the copy."""
    move, problems = Move(volume), Problems()
    victim, *survivors = move.old_hosts
    with volume.workload.running():
        move.start()
        _wait_for_copy(move)
        _kill_and_resume(volume, victim, problems)
    hosts = volume.hosts()
    require(set(survivors) <= set(hosts), f"of {survivors}, the hosts are now {hosts}")
    # A failed append or deletion cannot be evened out while a host is down. The end judges those.
    difference = volume.difference(survivors, patience_s=0)
    problems.check(not difference.blocks, f"between the two surviving replicas, {difference}")
    misread = volume.misread_blocks(survivors, set(survivors))
    problems.check(not misread, f"{misread} blocks were read wrongly from the survivors")
    with volume.workload.running():
        run.cluster.restore()
        move.wait()
    move.judge(problems)
    problems.conclude()


def target(run: Run, volume: Volume) -> None:
    """The target stays down until the move has ended on another node."""
    move, problems = Move(volume), Problems()
    with volume.workload.running():
        move.start()
        victim = _wait_for_copy(move)
        _kill_and_resume(volume, victim, problems)
        move.wait()
    attempts = [attempt["To"] for attempt in move.result.get("Attempts") or []]
    problems.check(victim in attempts, f"/moves shows no failed attempt on {victim}")
    _check_hosts_and_pause(move, problems)
    run.cluster.restore()
    move.judge(problems)
    problems.conclude()


def master(run: Run, volume: Volume) -> None:
    problems = Problems()
    for phase in (*PHASES, "retracting"):
        hit = any(_kill_master_in(phase, run, volume, problems) for _ in range(MOVES_PER_PHASE_MAX))
        problems.check(hit, f"{phase} was not seen in {MOVES_PER_PHASE_MAX} moves")
    problems.conclude()


def _kill_master_in(phase: str, run: Run, volume: Volume, problems: Problems) -> bool:
    move, found = Move(volume), Problems()
    leader = volume.masters.leader()
    cancels = phase == "retracting"
    with volume.workload.running():
        move.start()
        if cancels:
            _wait_for_copy(move)
            volume.masters.get("/moves/cancel", number=move.status()["Number"])
        hit = _reaches(move, phase)
        if hit:
            run.cluster.kill(leader)
        move.wait()
    run.cluster.restore()
    _check_hosts_and_pause(move, found)
    move.judge(found, "cancelled" if cancels else "done")
    problems.found += [f"{phase}: {problem}" for problem in found.found]
    took_s = (move.ended or time.monotonic()) - move.started
    say(f"kill-master: {'killed in' if hit else 'missed'} {phase}; the move took {took_s:.0f} s")
    return hit


def _reaches(move: Move, phase: str) -> bool:
    def decided() -> Json:
        status = move.status() or {"Phase": "ended"}
        return status if status["Phase"] in (phase, "ended") else None

    return bool(wait_for(f"the phase {phase}", decided, 300, POLL_S)["Phase"] == phase)


def _wait_for_copy(move: Move) -> str:
    """Returns the target once it holds a tenth of the data."""

    def copying() -> str | None:
        if not (status := move.status()):
            raise Failure("the move ended before its copy was seen")
        enough = status["To"] and move.volume.bytes_on(status["To"]) > move.volume.layout.size / 10
        return status["To"] if enough and status["Phase"] == "repairing" else None

    return wait_for("the copy", copying, 180, 0.02)


def _kill_and_resume(volume: Volume, victim: str, problems: Problems) -> None:
    volume.cluster.kill(victim)
    killed = time.monotonic()
    resumed = wait_for(
        "overwrites to resume", lambda: volume.workload.first_acknowledged_after(killed), 120
    )
    say(f"{volume.name}: overwrites resumed {resumed - killed:.1f} s after the kill of {victim}")
    problems.check(resumed - killed <= RESUME_S_MAX, f"no overwrite for {resumed - killed:.0f} s")


def _check_hosts_and_pause(move: Move, problems: Problems) -> None:
    end = move.ended or move.volume.workload.overwrites[-1][1]
    _, pause_s = move.volume.workload.acknowledged_between(move.started, end)
    problems.check(pause_s <= RESUME_S_MAX, f"overwrites paused for {pause_s:.0f} s")
    problems.check(
        move.host_count_min >= len(move.old_hosts),
        f"the partition had only {move.host_count_min} hosts",
    )
