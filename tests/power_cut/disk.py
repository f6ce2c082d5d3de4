"""A disk that keeps only what was synced. The server works on real files, and report_syncs.c reports each sync here.

The disk promises no more than POSIX does, which is less than ext4 or XFS give:
- A file's sync keeps the content and length that the file had when the sync began, but not the file's name.
- A folder's sync keeps its entries. Until then a creation, renaming or removal is lost, also that of a folder.
- The sync during which the power fails keeps nothing.
- After a torn cut, a random half of the blocks that were not synced are on the disk too, whatever their order.

Not modelled: damage within a block, and other ways to sync, such as O_SYNC or msync. Their writes count as lost.
"""

import os
import shutil
import socket
import stat
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

BLOCK = 4096
# Commits pile up during a sync, as they do on a real disk.
SYNC_SECONDS = 0.005


@dataclass
class Moment:
    """The power fails `later` syncs after the next sync of a path that ends with `suffix`."""

    suffix: str = ""
    later: int = 0


@dataclass
class Inode:
    """What the disk has of a file or folder."""

    # Stays open, so that no other file gets the inode's number.
    descriptor: int
    is_folder: bool
    content: bytes = b""
    entries: dict[str, "Inode"] = field(default_factory=dict)

    def current_content(self) -> bytes:
        return os.pread(self.descriptor, os.fstat(self.descriptor).st_size, 0)

    def torn_content(self, random: Random) -> bytes:
        current = self.current_content()
        torn = bytearray(self.content.ljust(len(current), b"\0"))
        for start in range(0, len(current), BLOCK):
            if random.random() < 0.5:
                block = current[start : start + BLOCK]
                torn[start : start + len(block)] = block
        return bytes(torn)


class Disk:
    """The disk under the folder `root`, from one start of the machine to the next. It begins with all that is there."""

    def __init__(self, root: Path, address: Path) -> None:
        self.root = root
        self.address = address
        self.moment: Moment | None = None
        self.ignores_syncs = False
        self.has_stopped = threading.Event()
        self.syncs = 0
        # What the disk did when the power failed.
        self.activity = "between syncs"
        self._inodes: dict[int, Inode] = {}
        self._unanswered: socket.socket | None = None
        for path in [root, *root.rglob("*")]:
            self._keep(path)
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._listener.bind(str(address))
        self._listener.listen()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def drop_unsynced(self, tearing: Random | None) -> None:
        """Replaces the files by what the disk has. The server must be dead."""
        self._stop()
        root = self._inode(self.root)
        shutil.rmtree(self.root)
        _write(root, self.root, tearing)

    def close(self) -> None:
        self._stop()
        self._listener.close()
        self.address.unlink()
        if self._unanswered:
            self._unanswered.close()
        for inode in self._inodes.values():
            os.close(inode.descriptor)

    def _stop(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()

    def _serve(self) -> None:
        while True:
            try:
                caller, _ = self._listener.accept()
            except OSError:
                return
            path = Path(os.fsdecode(caller.recv(4096)))
            is_on_disk = path.is_relative_to(self.root)
            if is_on_disk and self._fails_during(path):
                self._unanswered = caller
                self.activity = f"in a sync of {path.relative_to(self.root)}"
                self.has_stopped.set()
                return
            if is_on_disk and not self.ignores_syncs:
                self._keep(path)
                self.syncs += 1
            time.sleep(SYNC_SECONDS)
            with caller, suppress(BrokenPipeError):
                caller.send(b".")

    def _fails_during(self, path: Path) -> bool:
        moment = self.moment
        if moment is None or not path.name.endswith(moment.suffix):
            return False
        self.moment = Moment(later=moment.later - 1)
        return moment.later == 0

    def _keep(self, path: Path) -> None:
        inode = self._inode(path)
        if not inode.is_folder:
            inode.content = inode.current_content()
            return
        inode.entries = {}
        for entry in path.iterdir():
            # Another thread of the server may have removed the entry.
            with suppress(FileNotFoundError):
                inode.entries[entry.name] = self._inode(entry)

    def _inode(self, path: Path) -> Inode:
        descriptor = os.open(path, os.O_RDONLY)
        status = os.fstat(descriptor)
        if status.st_ino in self._inodes:
            os.close(descriptor)
        else:
            self._inodes[status.st_ino] = Inode(descriptor, stat.S_ISDIR(status.st_mode))
        return self._inodes[status.st_ino]


def _write(inode: Inode, path: Path, tearing: Random | None) -> None:
    if inode.is_folder:
        path.mkdir()
        for name, entry in sorted(inode.entries.items()):
            _write(entry, path / name, tearing)
    else:
        path.write_bytes(inode.torn_content(tearing) if tearing else inode.content)
