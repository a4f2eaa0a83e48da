"""`cfs-master takeover` and the way back."""

import contextlib
import functools
import itertools
import json
import random
import shutil
import signal
import socket
import subprocess
import threading
import time
import urllib.request
from collections.abc import Iterator, Sequence

from .. import api
from ..move import MOVE_S_MAX, Move
from ..processes import MASTERS, OWNER, Cluster, ip
from ..verdict import Problems, comes_true, require, say, wait_for
from ..volume import Volume
from .program import Program

TRIAL = "127.0.0.41:17010"
BANNED = "banned"
STOP = "stop them all"
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def trial(volume: Volume) -> None:
    """An imported copy does not lift a ban that the Go masters have set since."""
    cluster, home = volume.cluster, volume.cluster.directory(TRIAL)
    source, file = cluster.directory(MASTERS[0]), home / "config.json"
    # Data nodes never lift the last ban, so it gets a volume of its own.
    volume.masters.get("/admin/createVol", 60, name=BANNED, owner=OWNER, capacity=10, dpCount=1)
    mount = cluster.mount(BANNED)
    shutil.copytree(source / "store", home / "copy")
    config = json.loads((source / "config.json").read_text().replace(str(source), str(home)))
    file.write_text(json.dumps(config | {"ip": ip(TRIAL), "peers": f"1:{TRIAL}"}))
    Program(home, "import", "--from", home / "copy", "-c", file).ends(0)

    def may_write() -> bool:
        try:
            (mount / f"trial-{time.monotonic()}").mkdir()
        except OSError:
            return False
        return True

    wait_for("a write", may_write, 60)
    volume.masters.get("/vol/forbidden", name=BANNED, forbidden=True)
    time.sleep(13)
    copy = Program(home, "-c", file)
    try:
        require(not comes_true(may_write, 25), "the copy has lifted the ban")
        first = api.get(TRIAL, "/health", format="json")["Problems"][0]
        require(first["Code"] == "MASTER_STANDBY", f"the copy reports {first}")
    finally:
        copy.process.kill()
        cluster.unmount(BANNED)


def unready(volume: Volume) -> None:
    """No command asks for the stop while a master is down, lacks room, or runs no command."""
    cluster, (*others, last) = volume.cluster, MASTERS
    cluster.kill(last)
    for flags in (["--check"], []):
        said = _takeover(cluster, others[0], *flags).ends(1)
        require(ip(last) in said and "--force" in said, f"{last} is not named: {said}")
    cluster.restore()
    _has_the_records(cluster, last)
    ours = [_takeover(cluster, master) for master in others]
    small = cluster.directory(last) / "store.cfs-master"
    small.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", small], check=True)
    try:
        (small / "other").write_bytes(bytes(190 << 20))
        for flags in (["--check"], []):
            require("free space" in _takeover(cluster, last, *flags).ends(1), "room is not named")
        for it in ours:
            it.expect(f"to be ready on {last}.")
            require(STOP not in it.said(), f"it asks for the stop: {it.said()}")
        (small / "other").unlink()
        ours.append(_takeover(cluster, last))
        for it in ours:
            it.expect(STOP)
        (small / "other").write_bytes(bytes(190 << 20))
        ours[-1].ends(1)
        wait_for("a withdrawal", lambda: "Keep" in ours[0].said().splitlines()[-1], 30)
    finally:
        for it in ours:
            it.process.kill()
            it.process.wait()
        subprocess.run(["umount", small], check=True)


def moving(volume: Volume) -> None:
    """The Go masters stop while one copies a partition under overwrites. Its copy is stale."""
    cluster, problems = volume.cluster, Problems()
    wait_for("a cut raft log", lambda: all(map(volume.log_is_cut, volume.hosts())), 900, 2)
    move = Move(volume)

    def is_copying() -> bool:
        return any(volume.bytes_on(it) for it in set(volume.hosts()) - set(move.old_hosts))

    with volume.workload.running():
        move.start()
        wait_for("a move", lambda: volume.record()["IsRecover"], 120, 0.25)
        ours = [_takeover(cluster, master) for master in MASTERS]
        for it in ours:
            it.expect(STOP)
        wait_for("the copy", is_copying, 120, 0.1)
        for master in MASTERS:
            cluster.kill(master)
        wait_for("a leader", cluster.masters.leader, 90)
        wait_for("the inherited move", move.status, 30)
        ours[0].expect("The takeover is complete")
        move.is_go = False
        move.wait(2 * MOVE_S_MAX)
    say(f"the inherited move: {move.result}")
    move.judge(problems)
    _stop(cluster, ours, signal.SIGTERM)
    for it in [_takeover(cluster, master, "--back") for master in MASTERS]:
        it.ends(0)
    cluster.restore()
    problems.conclude()


def undisturbed(volume: Volume) -> None:
    cluster = volume.cluster
    say([_takeover(cluster, master, "--check").ends(0) for master in MASTERS][0])
    with _writing(volume):
        ours = [_takeover(cluster, master) for master in MASTERS]
        for it in ours:
            it.expect(STOP)
        for master in MASTERS:
            cluster.running.pop(master).terminate()
        refused_s = _longest_refusal(ours[0])
        say(f"all masters refused connections for {refused_s:.2f} s\n{ours[0].said()}")
        for it in ours:
            it.expect("The takeover is complete")
        require(refused_s < 1, "connections were refused for too long")
        _stop(cluster, ours, signal.SIGTERM)
        cluster.start(MASTERS[0])
        require(cluster.running.pop(MASTERS[0]).wait(30) == 1, "a retired Go master has started")
        for it in [_takeover(cluster, master, "--back") for master in MASTERS]:
            it.ends(0)
        cluster.restore()
    _replace_go_disk(volume)


def _replace_go_disk(volume: Volume) -> None:
    """After a rollback, an emptied Go master gets all records."""
    cluster, home = volume.cluster, volume.cluster.directory(MASTERS[2])
    cluster.kill(MASTERS[2])
    for name in ("wal", "store"):
        shutil.rmtree(home / name)
    # A Go leader would not notice that a follower has lost its log.
    for master in MASTERS[:2]:
        cluster.kill(master)
    cluster.restore()
    _has_the_records(cluster, MASTERS[2])


def _has_the_records(cluster: Cluster, master: str) -> None:
    check = functools.partial(_takeover, cluster, master, "--check")
    wait_for(f"the records in the store of {master}", lambda: check().says("is ready"), 90, 3)


def killed(volume: Volume) -> None:
    """The last master's commands are killed at their first sync, then their second, and so on."""
    cluster, (*others, last) = volume.cluster, MASTERS
    with _writing(volume):
        ours = [_takeover(cluster, master) for master in others]
        for master in MASTERS:
            cluster.kill(master)
        ours.append(_killed_until(cluster, last, "Starting the master"))
        _stop(cluster, ours, signal.SIGKILL)

        def roll_back(master: str) -> None:
            _takeover(cluster, master, "--back").ends(0)
            cluster.start(master)

        for master in others:
            threading.Thread(target=roll_back, args=(master,), daemon=True).start()
        _killed_until(cluster, last, "The Go master can start", "--back").ends(0)
        cluster.restore()
    _has_the_records(cluster, last)


def _takeover(cluster: Cluster, master: str, *flags: str, under: Sequence[str] = ()) -> Program:
    home = cluster.directory(master)
    return Program(home, "takeover", "-c", home / "config.json", *flags, under=under)


def _killed_until(cluster: Cluster, master: str, text: str, *flags: str) -> Program:
    for sync in range(1, 100):
        kill = f"inject=fsync:signal=KILL:when={sync}"
        run = _takeover(cluster, master, *flags, under=["strace", "-D", "-efsync", "-e", kill])
        if run.says(text):
            run.process.kill()
            run.process.wait()
            say(f"takeover {' '.join(flags)} was killed {sync} times")
            break
        run.ends(-signal.SIGKILL)
    return _takeover(cluster, master, *flags)


def _stop(cluster: Cluster, ours: list[Program], how: signal.Signals) -> None:
    """Lets the masters work for a while first."""
    wait_for("a leader", cluster.masters.leader, 90)
    time.sleep(20)
    status = cluster.masters.get("/admin/getCluster")
    require(all(it["Status"] for it in status["DataNodes"]), f"nodes are down: {status}")
    for it in ours:
        it.process.send_signal(how)


def _longest_refusal(until: Program) -> float:
    def accepts(master: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((ip(master), 17010)) == 0

    times = [time.monotonic()]
    while "Starting the master" not in until.said() and time.monotonic() < times[0] + 60:
        if any(map(accepts, MASTERS)):
            times.append(time.monotonic())
        time.sleep(0.05)
    return max(b - a for a, b in itertools.pairwise([*times, time.monotonic()]))


@contextlib.contextmanager
def _writing(volume: Volume) -> Iterator[None]:
    """Writes files and changes the masters' records, then looks for all that was acknowledged."""
    stop, acknowledged = threading.Event(), {}

    def change() -> None:
        while not stop.wait(0.2):
            user = f"u{time.monotonic_ns() // 1_000_000}"
            body = json.dumps({"id": user, "type": 3}).encode()
            with contextlib.suppress(OSError, ValueError):
                url = f"http://{random.choice(MASTERS)}/user/create"
                if json.load(DIRECT.open(url, body, 30))["code"] == 0:
                    acknowledged[user] = time.monotonic()

    writer = threading.Thread(target=change, daemon=True)
    writer.start()
    errors_before = len(volume.workload.errors)
    try:
        with volume.workload.running():
            yield
    finally:
        stop.set()
    writer.join()
    lost = acknowledged.keys() - {it["user_id"] for it in volume.masters.get("/user/list")}
    pauses = [round(b - a, 1) for a, b in itertools.pairwise(acknowledged.values()) if b - a > 1]
    failed = len(volume.workload.errors) - errors_before
    say(f"{len(acknowledged)} changes, with pauses of {pauses} s; {failed} failed writes")
    require(not failed, f"writes have failed: {volume.workload.errors[-3:]}")
    require(acknowledged and not lost, f"the masters have lost {lost}")
    require(not volume.workload.wrong_blocks(everything=False), "blocks were read wrongly")
