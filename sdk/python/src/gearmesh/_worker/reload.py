"""Restarts the worker command after a change of the code."""

import contextlib
import os
import signal
import subprocess
import sys

#: Set for the command that runs the worker.
WATCHED = "GEARMESH_RELOADER"


def supervise() -> None:
    """Runs until SIGTERM or SIGINT. A worker that fails, as after a syntax error, waits for the next change."""
    try:
        import watchfiles
    except ImportError:
        raise ValueError("--reload needs the package watchfiles: pip install watchfiles") from None

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    worker = None
    # The first timeout shows that the folder is watched, so no change during the start is missed.
    changes = watchfiles.watch(
        ".",
        watch_filter=watchfiles.PythonFilter(),
        rust_timeout=200,
        yield_on_timeout=True,
        ignore_permission_denied=True,
    )
    try:
        with contextlib.suppress(KeyboardInterrupt):
            for changed in changes:
                if worker is not None:
                    if not changed:
                        continue
                    print(f"{min(changed)[1]} has changed; restarting the worker", file=sys.stderr)
                    _stop(worker)
                worker = subprocess.Popen(
                    [sys.executable, *sys.orig_argv[1:]], env={**os.environ, WATCHED: "1"}
                )
    finally:
        while worker is not None and worker.returncode is None:
            with contextlib.suppress(KeyboardInterrupt):
                _stop(worker)


def _stop(worker: "subprocess.Popen[bytes]") -> None:
    worker.terminate()
    worker.wait()
