"""A cluster in which each master and storage node has a disk of its own."""

import random
import signal
import threading
import time
from pathlib import Path

from .. import images
from ..api import Json
from ..processes import DATA_NODES, GIB, MASTERS, META_NODES, Cluster, Programs

SERVERS = MASTERS + META_NODES + DATA_NODES
DISK_SIZE = 1024 * GIB
# Linux's default for vm.dirty_expire_centisecs, whatever this machine has.
WRITTEN_BACK_EVERY_S = 30


class Site(Cluster):
    def __init__(self, root: Path, programs: Programs, draw: random.Random) -> None:
        super().__init__(root, programs)
        self._powered = threading.Lock()
        for address in SERVERS:
            self.directory(address).mkdir(parents=True)
            images.create(self._image(address), DISK_SIZE)
            images.mount(self._image(address), self.disk(address))
            delay_s = draw.uniform(0, WRITTEN_BACK_EVERY_S)
            threading.Thread(target=self._write_back, args=(address, delay_s), daemon=True).start()

    def disk(self, address: str) -> Path:
        return self.directory(address) / "disk"

    def cut(self, addresses: list[str]) -> None:
        """They lose their unsynced pages at the same moment."""
        with self._powered:
            for address in addresses:
                self.running[address].send_signal(signal.SIGSTOP)
            for address in addresses:
                images.shut_down(self.disk(address))
            for address in addresses:
                self.kill(address)
                images.mount_again(self._image(address), self.disk(address))

    def exited(self) -> list[str]:
        return [it for it in SERVERS if it in self.running and not self._runs(it)]

    def _image(self, address: str) -> Path:
        return self.directory(address) / "disk.img"

    def _write_back(self, address: str, delay_s: float) -> None:
        time.sleep(delay_s)
        while True:
            with self._powered:
                images.write_back(self.disk(address))
            time.sleep(WRITTEN_BACK_EVERY_S)

    def _server_config(self, address: str) -> Json:
        config = super()._server_config(address)
        config.pop("retainLogs", None)
        for key in config.keys() & {"walDir", "storeDir", "raftDir", "metadataDir"}:
            config[key] = str(self.disk(address) / key)
        return config
