# SPDX-License-Identifier: Apache-2.0
"""`paxctl job --filelock` puts this directory first in PYTHONPATH, so that each Python of the job runs this file. The
wheel also has it as the module _paxshm_filelock, which paxshm.pth imports if PAXSHM_FILELOCK is set.

Until a program imports filelock, nothing else of paxshm is loaded. Any version of Python can parse this file.
"""
# mypy: ignore-errors

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))


def refuse(reason):
    """Raise RuntimeError and not ImportError, after which a program might go on without any lock."""
    raise RuntimeError("paxshm cannot serve the filelock of %s: %s" % (sys.executable, reason))


def import_paxshm():
    """Import the environment's own paxshm if it has FileLock, and otherwise the package that contains this file."""
    from importlib import util

    if "paxshm" not in sys.modules:
        own = util.find_spec("paxshm")
        if not (own and own.origin and os.path.exists(os.path.join(os.path.dirname(own.origin), "_takeover.py"))):
            spec = util.spec_from_file_location("paxshm", os.path.join(os.path.dirname(HERE), "__init__.py"))
            sys.modules["paxshm"] = util.module_from_spec(spec)
            spec.loader.exec_module(sys.modules["paxshm"])
    from paxshm import _takeover
    return _takeover


def check_interpreter():
    if sys.version_info < (3, 6) or sys.implementation.name != "cpython" or "t" in sys.abiflags:
        refuse("paxshm needs CPython 3.6 or later, and no free-threaded build; use another Python")


def take_over(filelock):
    check_interpreter()
    try:
        takeover = import_paxshm()
    except (ImportError, OSError) as error:
        refuse("%s; install the paxshm of this paxctl into that environment, with pip" % error)
    takeover.take_over(filelock)


class Loader(object):
    """Wraps the loader of filelock, and patches the module after that loader has run."""

    def __init__(self, loader):
        self.loader = loader

    def __getattr__(self, name):
        return getattr(self.loader, name)

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        module.__loader__ = module.__spec__.loader = self.loader
        if hasattr(self.loader, "exec_module"):
            self.loader.exec_module(module)
        else:  # for a zip file, before Python 3.10
            self.loader.load_module(module.__name__)
        take_over(module)


class Finder(object):
    def find_spec(self, name, path=None, target=None):
        if name != "filelock":
            return None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1:]:
            spec = finder.find_spec(name, path, target) if hasattr(finder, "find_spec") else None
            if spec:
                spec.loader = spec.loader and Loader(spec.loader)
                return spec
        return None

    def find_module(self, name, path=None):
        """Python 2 calls this."""
        if name == "filelock":
            check_interpreter()


def run_hidden_sitecustomize():
    """Run the sitecustomize that this file hides. Afterwards this directory is put back into sys.path, because some
    programs derive their children's PYTHONPATH from that."""
    ours = sys.modules.pop(__name__)
    places = [(index, entry) for index, entry in enumerate(sys.path) if os.path.abspath(entry) == HERE]
    for index, _ in reversed(places):
        del sys.path[index]
    try:
        __import__(__name__)
    except ImportError as error:
        if getattr(error, "name", __name__) != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, ours)
        for index, entry in places:
            sys.path.insert(index, entry)


sys.meta_path.insert(0, Finder())
if "filelock" in sys.modules:  # a .pth file has imported it
    take_over(sys.modules["filelock"])
if __name__ == "sitecustomize":
    run_hidden_sitecustomize()
