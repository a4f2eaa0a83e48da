"""Disks that can lose their power: ext4 on a loop device."""

import fcntl
import os
import struct
import subprocess
from pathlib import Path

EXT4_SHUTDOWN, NO_FLUSH = 0x8004587D, 2


def _run(*words: str | Path) -> None:
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def create(image: Path, size: int) -> None:
    with image.open("w") as file:
        file.truncate(size)
    features = "-O", "^resize_inode,sparse_super2", "-J", "size=16", "-N", "65536", "-m", "0"
    lazy = "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard,num_backup_sb=0"
    _run("mkfs.ext4", "-q", "-F", *features, *lazy, image)


def mount(image: Path, point: Path) -> None:
    point.mkdir(parents=True, exist_ok=True)
    _run("mount", "-o", "loop,noinit_itable,discard", image, point)


def shut_down(point: Path) -> None:
    """Drops what is not written yet. Every later access fails."""
    descriptor = os.open(point, os.O_RDONLY)
    try:
        assert os.fstat(descriptor).st_dev != point.parent.stat().st_dev, f"{point} is no mount"
        fcntl.ioctl(descriptor, EXT4_SHUTDOWN, struct.pack("I", NO_FLUSH))
    finally:
        os.close(descriptor)


def mount_again(image: Path, point: Path) -> None:
    _run("umount", point)
    mount(image, point)


def write_back(point: Path) -> None:
    subprocess.run(["sync", "--file-system", point], capture_output=True, check=False)
