"""Foreground jobs: one call submits the job and follows it."""

import itertools
from collections.abc import Iterator

from gearmesh._errors import GearmeshError
from gearmesh._job import POLL, time_left, until_end, watch
from gearmesh._status import is_temporary
from gearmesh._submit import Submission, Submitter, reject
from gearmesh._threads import Stop
from gearmesh._transport import Transport, Tries
from gearmesh.v1 import job_pb2
from gearmesh.v1.job_pb2 import JobEvent


def start(submitter: Submitter, job: Submission, deadline: float | None, stop: Stop) -> Iterator[JobEvent]:
    """Gives the job its `job_id` or its `_error`. Returns its further events."""
    transport = submitter.transport
    if deadline == POLL:
        submitter.submit([job])
        return watch(transport, job.job_id, deadline, stop)
    limit = transport.settings.timeout
    tries = Tries(transport, changes=True, timeout=min(limit, time_left(deadline, "") or limit), stop=stop)
    try:
        while True:
            submitter.prepare([job], tries, atomic=True)
            request = job_pb2.RunJobRequest(namespace=transport.settings.namespace, job=job._spec)
            timeout = time_left(deadline, job._spec.id)
            events = until_end(transport.stream("JobService/RunJob", request, JobEvent, tries, timeout))
            try:
                accepted = next(events)
            except GearmeshError as error:
                if not submitter.repair(job, error, tries.in_doubt):
                    tries.failed(error)
                elif not job._spec.id:
                    _read_clock(transport)
                continue
            transport.observe(accepted.server_time)
            job.job_id = accepted.job_id
            return _follow(transport, job.job_id, itertools.chain([accepted], events), deadline, stop)
    except GearmeshError as error:
        reject(job, error, tries.in_doubt)
        return iter(())


def _read_clock(transport: Transport) -> None:
    """The errors of RunJob lack the time of the cluster. SubmitJobs returns it even for an invalid job."""
    request = job_pb2.SubmitJobsRequest(namespace=transport.settings.namespace, jobs=[job_pb2.JobSpec()])
    tries = Tries(transport, changes=False)
    transport.observe(
        transport.call("JobService/SubmitJobs", request, job_pb2.SubmitJobsResponse, tries).server_time
    )


def _follow(
    transport: Transport, job_id: str, events: Iterator[JobEvent], deadline: float | None, stop: Stop
) -> Iterator[JobEvent]:
    try:
        yield from events
    except GearmeshError as error:
        if stop.event.is_set() or not (is_temporary(error) or error.reason == "UNAUTHENTICATED"):
            raise
        yield from watch(transport, job_id, deadline, stop)
