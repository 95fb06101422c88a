# SPDX-License-Identifier: Apache-2.0
"""The workers of an Optuna study lock its journal with paxshm.

If a worker is killed while it holds Optuna's own lock, the others wait for 30 s. Here they continue at once, unless
its job ends too. The killed worker's trial stays RUNNING.
"""

import optuna
import paxshm
from optuna.storages.journal import JournalFileBackend, JournalStorage

lock = paxshm.Lock(paxshm.file_key("study.log"))
storage = JournalStorage(JournalFileBackend("study.log", lock_obj=lock))
study = optuna.create_study(study_name="search", storage=storage,
                            load_if_exists=True)
study.optimize(lambda trial: trial.suggest_float("x", -1, 1) ** 2, n_trials=20)
