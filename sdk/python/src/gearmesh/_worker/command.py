"""Flags that `python -m gearmesh work` and Django's `gearmesh_worker` share."""

import argparse
import os
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from gearmesh._app import App
from gearmesh._worker import reload
from gearmesh._worker.logs import configure_logging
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
    add("--max-jobs-per-child", type=int, metavar="N", help="replace a child process after N jobs")
    add(
        "--max-mib-per-child",
        type=int,
        metavar="MIB",
        help="replace a child process that uses more memory after a job",
    )
    add(
        "--log-level",
        type=str.upper,
        choices=("DEBUG", "INFO", "WARNING", "ERROR"),
        help="level of the root logger (default: that of the application, or INFO)",
    )
    add("--reload", action="store_true", help="restart when a Python file in the current folder changes")


def work(load: Callable[[], App], flags: Mapping[str, Any], functions: list[str] | None = None) -> None:
    if flags["reload"] and reload.WATCHED not in os.environ:
        reload.supervise()
        return
    names = ["concurrency", "processes", "name", "stop_timeout", "heartbeat_interval"]
    options = {name: flags[name] for name in [*names, "max_jobs_per_child", "max_mib_per_child"]}
    Worker(partial(_load_with_logging, load, flags["log_level"]), functions=functions, **options).run()


def _load_with_logging(load: Callable[[], App], level: str | None) -> App:
    app = load()
    configure_logging(level)
    return app
