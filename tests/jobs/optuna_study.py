# SPDX-License-Identifier: Apache-2.0
"""For programs.sh: `stall` runs search.py until it holds the journal's lock in a trial; `list` prints the trials."""

import os
import runpy
import signal
import sys
from pathlib import Path

import optuna
from optuna.storages.journal import JournalFileBackend, JournalStorage


def stall():
    suggest_float = optuna.Trial.suggest_float

    def never_return(_descriptor):
        Path("stalled").touch()
        signal.pause()

    def suggest_and_stall(*arguments):
        os.fsync = never_return  # the last thing that Optuna does under the lock
        return suggest_float(*arguments)

    optuna.Trial.suggest_float = suggest_and_stall
    runpy.run_path("search.py")


def list_trials():
    storage = JournalStorage(JournalFileBackend("study.log"))
    for trial in optuna.load_study(study_name="search", storage=storage).trials:
        print(trial.number, trial.state.name)


{"stall": stall, "list": list_trials}[sys.argv[1]]()
