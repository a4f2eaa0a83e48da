"""A quota that `ctl` has set holds for real clients."""

import errno
import itertools
import json

from ..run import Run
from ..verdict import require, say, wait_for
from ..volume import Volume
from .incidents import ctl

FILES = 1100  # More than one page of a listing.


def quota(run: Run, volume: Volume) -> None:
    cluster, names = run.cluster, itertools.count()
    directory = volume.workload.mount / "team" / "a b"
    directory.mkdir(parents=True)

    def is_refused() -> bool:
        try:
            (directory / str(next(names))).touch()
        except OSError as error:
            return error.errno in (errno.ENOSPC, errno.EDQUOT)
        return False

    def counted() -> int:
        quotas = json.loads(ctl(cluster, "quota", "list", volume.name, "--json"))["Quotas"]
        return int(quotas[0]["UsedInfo"]["UsedFiles"])

    require(not any(is_refused() for _ in range(FILES)), "a file was refused without a quota")
    say(ctl(cluster, "quota", "create", volume.name, "team/", "--max-files", "1000"))
    wait_for("all files to be counted", lambda: counted() == FILES + 2, 400, 5)
    wait_for("a new file to be refused", is_refused, 300, 5)
    say(ctl(cluster, "quota", "list", volume.name))
    ctl(cluster, "quota", "delete", volume.name, "/team")
    wait_for("a new file to be accepted", lambda: not is_refused(), 300, 5)
    _a_new_directory_has_no_quota(run, volume)


def _a_new_directory_has_no_quota(run: Run, volume: Volume) -> None:
    cluster, name = run.cluster, "two\nlines"
    directory = volume.workload.mount / name
    directory.mkdir()
    ctl(cluster, "quota", "create", volume.name, name, "--max-files", "10")
    ctl(cluster, "quota", "apply", volume.name, name)
    preview = ctl(cluster, "quota", "delete", volume.name, name, "--dry-run")
    require(name not in preview and "lines" in preview, f"a name adds a line: {preview}")
    # Only a client that does not know of quotas removes such a directory.
    volume.update(enableQuota=False)
    cluster.unmount(volume.name)
    cluster.mount(volume.name)
    directory.rmdir()
    directory.mkdir()
    volume.update(enableQuota=True)
    code, output = cluster.ctl("quota", "apply", volume.name, name)
    require(code != 0 and "has been removed" in output, f"apply exited with {code}: {output}")
    ctl(cluster, "quota", "delete", volume.name, name)
