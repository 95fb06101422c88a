# SPDX-License-Identifier: Apache-2.0
"""Packs what make has built into a wheel, and is the build backend (PEP 517) by which pip calls make.

It needs only the standard library, so that pip works on a login node that cannot reach a package index.

    wheel_builder.py VERSION BUILD_FOLDER WHEEL_FOLDER
"""

import base64
import hashlib
import os
import re
import shutil
import stat
import subprocess
import sys
import sysconfig
import tempfile
import zipfile
from pathlib import Path
from typing import Dict, NoReturn, Optional

TOP = Path(__file__).resolve().parents[2]
PROGRAMS = ["paxctl", "paxshmd"]
# Not "manylinux": the wheel needs the C library and the OpenSSL of the system that built it.
TAG = "cp36-abi3-" + re.sub(r"[-.]", "_", sysconfig.get_platform())

METADATA = """\
Metadata-Version: 2.1
Name: paxshm
Version: {version}
Summary: Cluster-wide locks, names and messages for HPC jobs
License: Apache-2.0
Requires-Python: >=3.6
Classifier: Operating System :: POSIX :: Linux
Classifier: Topic :: System :: Distributed Computing
Classifier: Typing :: Typed
Description-Content-Type: text/markdown

"""
WHEEL = f"""\
Wheel-Version: 1.0
Generator: paxshm
Root-Is-Purelib: false
Tag: {TAG}
"""


def contents(version: str, build: Path) -> Dict[str, bytes]:
    """Return the files of the wheel by their paths. The list of their hashes comes last."""
    data, info = f"paxshm-{version}.data", f"paxshm-{version}.dist-info"
    package = sorted(path for path in (build / "python/paxshm").iterdir() if path.is_file())
    files = {f"paxshm/{path.name}": path.read_bytes() for path in package}
    files.update({f"{data}/scripts/{name}": (build / name).read_bytes() for name in PROGRAMS})
    files[f"{info}/LICENSE"] = (TOP / "LICENSE").read_bytes()
    files[f"{info}/METADATA"] = METADATA.format(version=version).encode() + (TOP / "docs/python.md").read_bytes()
    files[f"{info}/WHEEL"] = WHEEL.encode()
    record = "".join(f"{name},sha256={digest(content)},{len(content)}\n" for name, content in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    return files


def digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")


def pack(version: str, build: Path, folder: Path) -> Path:
    """Write the wheel. It has no dates, so equal files give an equal wheel."""
    files, path = contents(version, build), folder / f"paxshm-{version}-{TAG}.whl"
    folder.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as wheel:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | (0o755 if "/scripts/" in name else 0o644)) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return path


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: Optional[str] = None) -> str:
    if not (TOP / "lib/python/python.mk").exists():
        sys.exit("pip has copied lib/python without the rest of paxshm: run `make wheel`, and install that wheel")
    if not shutil.which("make"):
        sys.exit("building paxshm needs make, a C compiler and the headers of OpenSSL")
    # A make that has called pip must not pass on its options.
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL")}
    with tempfile.TemporaryDirectory() as build:
        command = ["make", "-s", "-C", str(TOP), "wheel", f"BUILD={build}", f"PYTHON={sys.executable}"]
        if subprocess.run(command, env=environment).returncode != 0:
            sys.exit("paxshm could not be built: see the message of make above")
        wheel, = Path(build, "dist").glob("*.whl")
        shutil.copy(wheel, wheel_directory)
    return wheel.name


class UnsupportedOperation(Exception):
    """PEP 517 prescribes this name."""


def build_sdist(sdist_directory: str, config_settings: object = None) -> NoReturn:
    raise UnsupportedOperation("the Python package needs the whole source of paxshm: use `make dist`")


if __name__ == "__main__":
    print(pack(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])))
