# SPDX-License-Identifier: Apache-2.0
"""Recognises lock files that no other node can see. Each node has its own file at such a path, so the cluster's lock,
whose key is the path, must not be used for it."""

import contextlib
import os
import pwd

from . import _paxshm

_DIRECTORIES = tuple(os.path.realpath(directory) + b"/" for directory in (b"/tmp", b"/var/tmp", b"/dev/shm"))
# The types of statfs(2): tmpfs, ext2 to ext4, XFS, Btrfs, ZFS, F2FS, and overlayfs, which writes to one of these.
_FILE_SYSTEMS = 0x01021994, 0xEF53, 0x58465342, 0x9123683E, 0x2FC12FC1, 0xF2F52010, 0x794C7630
# The list that exportfs writes, and the kernel's list. A container sees the latter too, but it has only the exports
# that are in use.
_EXPORT_LISTS = "/var/lib/nfs/etab", "/proc/fs/nfs/exports"


def _node_exports() -> bool:
    for name in _EXPORT_LISTS:
        with contextlib.suppress(FileNotFoundError), open(name, "rb") as exports:
            if any([line.lstrip(b'"').startswith(b"/") for line in exports]):
                return True
    return False


def _is_on_own_disk(path: bytes) -> bool:
    while not os.path.lexists(path):
        path = os.path.dirname(path)
    try:
        return _paxshm.file_system_type(path) in _FILE_SYSTEMS and not _node_exports()
    except PermissionError:
        return False


def is_local(lock_file: str) -> bool:
    """Return whether only this node can see the file. The file and its directories need not exist yet."""
    path = os.path.realpath(os.fsencode(lock_file))
    return path.startswith(_DIRECTORIES) and _is_on_own_disk(path)


def flock_suffices(lock_file: str) -> bool:
    """Return whether the file is on this node's disk, and the user can have no pool in which another program would
    hold its key. That is common in containers."""
    homes = [os.environ.get("HOME")]
    with contextlib.suppress(KeyError):
        homes.append(pwd.getpwuid(os.geteuid()).pw_dir)
    has_home = any([home and (os.access(home, os.W_OK) or os.path.lexists(home + "/.paxshm")) for home in homes])
    names_pool = os.environ.get("PAXSHM_POOL") or os.environ.get("PAXSHM_JOIN")
    return not has_home and not names_pool and _is_on_own_disk(os.path.realpath(os.fsencode(lock_file)))
