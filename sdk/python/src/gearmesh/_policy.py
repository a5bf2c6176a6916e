"""The options of a definition, which a worker sends for the jobs that are submitted by name."""

import logging

from gearmesh._options import Options, Template
from gearmesh.v1.common_pb2 import ATTEMPTS_AT_MOST_ONCE, PRIORITY_NORMAL
from gearmesh.v1.worker_pb2 import Assignment, WorkerPolicy

#: In the order of the bits of `Assignment.unset_options`.
_OPTIONS = (
    "attempts",
    "backoff.initial",
    "backoff.max",
    "backoff.multiplier",
    "backoff.jitter",
    "run_timeout",
    "retention",
)
_LACKS = "%s: job %s was submitted without these options of its definition: %s. %s"


class Policy:
    def __init__(self, function: str, options: Options, on_failure: str) -> None:
        spec = Template(function, options).foreground
        retry = spec.retry
        self.at_most_once = retry.max_attempts == ATTEMPTS_AT_MOST_ONCE
        if self.at_most_once:
            retry.max_attempts = 0
        timeout = spec.run_timeout if spec.run_timeout.ToMilliseconds() else None
        retention = spec.result_retention if spec.HasField("result_retention") else None
        given = [
            retry.max_attempts,
            retry.HasField("initial_backoff"),
            retry.HasField("max_backoff"),
            retry.multiplier,
        ]
        given += [retry.HasField("jitter"), timeout is not None, retention is not None]
        wire = WorkerPolicy(
            retry=retry, run_timeout=timeout, result_retention=retention, on_failure=on_failure
        )
        #: None if the definition has no option that a job can take from its worker.
        self.wire = wire if any(given) or on_failure else None
        # These three select the options that can still cause a warning.
        self._bits = sum(1 << bit for bit, is_set in enumerate(given) if is_set)
        self._has_priority = options.get("priority") in ("high", "low")
        self._has_unique = options.get("unique") is not None

    def warn_of_unset_options(self, job: Assignment) -> None:
        """Logs at most one warning about the options of `wire`, and one about those of each submission."""
        if self._bits and (unset := job.unset_options & self._bits):
            self._bits = 0
            names = [option for bit, option in enumerate(_OPTIONS) if unset >> bit & 1]
            self._warn(job, names, "Upgrade the cluster to feature level 11, and then restart this worker")
        lacks_priority = self._has_priority and job.priority == PRIORITY_NORMAL
        lacks_unique = self._has_unique and not job.unique_key
        if lacks_priority or lacks_unique:
            self._has_priority = self._has_unique = False
            names = ["priority"] * lacks_priority + ["unique"] * lacks_unique
            self._warn(job, names, "Pass them in each submission by name")

    def _warn(self, job: Assignment, names: list[str], cure: str) -> None:
        logging.getLogger("gearmesh.worker").warning(_LACKS, job.function, job.job_id, ", ".join(names), cure)
