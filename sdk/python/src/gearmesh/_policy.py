"""The options of a definition, for jobs that are submitted by name and so lack them."""

import logging

from gearmesh._options import Options, Template
from gearmesh._transport import Transport
from gearmesh.v1.common_pb2 import ATTEMPTS_AT_MOST_ONCE, PRIORITY_NORMAL
from gearmesh.v1.queue_pb2 import DeclareQueueDefaultsRequest, DeclareQueueDefaultsResponse, QueueDefaults
from gearmesh.v1.worker_pb2 import Assignment

#: Fields of `QueueDefaults` with the names of their options, in the order of `Assignment.unset_options`.
_STORED = {
    "max_attempts": "attempts",
    "initial_backoff": "backoff.initial",
    "max_backoff": "backoff.max",
    "multiplier": "backoff.multiplier",
    "jitter": "backoff.jitter",
    "run_timeout": "run_timeout",
    "retention": "retention",
}
_LACKS = "%s: job %s was submitted without these options of its definition: %s. %s"


class Policy:
    def __init__(self, function: str, options: Options) -> None:
        spec = Template(function, options).foreground
        retry = spec.retry
        self.at_most_once = retry.max_attempts == ATTEMPTS_AT_MOST_ONCE
        #: The call that the warning recommends.
        self.declaration = "app.declare_defaults()"
        retention = spec.result_retention if spec.HasField("result_retention") else None
        self._function = function
        self._defaults = QueueDefaults(
            max_attempts=None if self.at_most_once else retry.max_attempts or None,
            initial_backoff=retry.initial_backoff if retry.HasField("initial_backoff") else None,
            max_backoff=retry.max_backoff if retry.HasField("max_backoff") else None,
            multiplier=retry.multiplier or None,
            jitter=retry.jitter if retry.HasField("jitter") else None,
            run_timeout=spec.run_timeout if spec.run_timeout.ToMilliseconds() else None,
            retention=retention,
            failed_retention=retention,
        )
        if self.at_most_once:
            self._defaults.at_most_once = True
        present = {field.name for field, _ in self._defaults.ListFields()}
        # These three select the options that can still cause a warning.
        self._bits = sum(1 << bit for bit, field in enumerate(_STORED) if field in present)
        self._has_priority = options.get("priority") in ("high", "low")
        self._has_unique = options.get("unique") is not None

    def warn_of_unset_options(self, job: Assignment) -> None:
        """Logs at most one warning about stored options, and one about those of each submission."""
        if self._bits and (unset := job.unset_options & self._bits):
            self._bits = 0
            names = [option for bit, option in enumerate(_STORED.values()) if unset >> bit & 1]
            self._warn(job, names, f"Store them for all submitters with {self.declaration}")
        lacks_priority = self._has_priority and job.priority == PRIORITY_NORMAL
        lacks_unique = self._has_unique and not job.unique_key
        if lacks_priority or lacks_unique:
            self._has_priority = self._has_unique = False
            names = ["priority"] * lacks_priority + ["unique"] * lacks_unique
            self._warn(job, names, "Pass them in each submission by name")

    def declare(self, transport: Transport) -> None:
        request = DeclareQueueDefaultsRequest(
            namespace=transport.settings.namespace, function=self._function, defaults=self._defaults
        )
        done = transport.call("QueueService/DeclareQueueDefaults", request, DeclareQueueDefaultsResponse)
        if done.overridden:
            logging.getLogger("gearmesh").warning(
                "%s: defaults that were set by hand override %s of its definition: "
                'remove them with "gearmesh queues defaults %s --reset"',
                *(self._function, ", ".join(done.overridden), self._function),
            )

    def _warn(self, job: Assignment, names: list[str], cure: str) -> None:
        logging.getLogger("gearmesh.worker").warning(_LACKS, job.function, job.job_id, ", ".join(names), cure)
