"""Flags that `python -m gearmesh work` and Django's `gearmesh_worker` share."""

import argparse
import logging
from collections.abc import Callable, Mapping
from typing import Any

from gearmesh._app import App
from gearmesh._worker.worker import Worker


def add_flags(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add(
        "--concurrency",
        "--threads",
        type=int,
        default=1,
        metavar="N",
        help="jobs at a time in each process (default 1)",
    )
    add(
        "--processes",
        type=int,
        default=0,
        metavar="N",
        help="run the handlers in N child processes (default: none)",
    )
    add("--name", help="name in the history of jobs (default: host and process id)")
    add(
        "--stop-timeout",
        type=float,
        default=30,
        metavar="SECONDS",
        help="time for running jobs after SIGTERM (default 30)",
    )
    add(
        "--heartbeat-interval",
        type=float,
        default=20,
        metavar="SECONDS",
        help="a third of the longest time for which a handler may hold the GIL (default 20)",
    )


def worker_of(
    load: Callable[[], App], flags: Mapping[str, Any], functions: list[str] | None = None
) -> Worker:
    names = ("concurrency", "processes", "name", "stop_timeout", "heartbeat_interval")
    return Worker(load, functions=functions, **{name: flags[name] for name in names})


def configure_logging() -> None:
    """Has no effect if the application has configured a handler that receives the records of the worker."""
    logger = logging.getLogger("gearmesh")
    if not logger.hasHandlers():
        handler = logging.StreamHandler()
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
        logger.addHandler(handler)
        logger.setLevel(logging.INFO)
