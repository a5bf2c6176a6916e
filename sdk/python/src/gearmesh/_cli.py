"""The command `python -m gearmesh`."""

import argparse
import importlib
import sys
from functools import partial

from gearmesh._app import App
from gearmesh._errors import GearmeshError
from gearmesh._version import __version__
from gearmesh._worker.command import add_flags
from gearmesh._worker.command import work as run_worker


class _NotFound(Exception):
    pass


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m gearmesh")
    parser.add_argument("--version", action="version", version=__version__)
    work = parser.add_subparsers(required=True, dest="command").add_parser(
        "work",
        help="run the handlers of an app",
        description="Runs the handlers of an app until SIGTERM or SIGINT.",
    )
    work.add_argument(
        "app", metavar="MODULE[:NAME]", help="module with the App, and its variable (default app)"
    )
    work.add_argument(
        "--function", action="append", metavar="NAME", help="run only this function; can be repeated"
    )
    add_flags(work)
    flags = parser.parse_args()
    try:
        # Errors of the application's own code keep their traceback.
        load(flags.app)
    except _NotFound as error:
        work.error(str(error))
    try:
        run_worker(partial(load, flags.app), vars(flags), flags.function)
    except (TypeError, ValueError) as error:
        work.exit(2, f"{work.prog}: error: {error}\n")
    except (GearmeshError, RuntimeError) as error:
        sys.exit(f"{work.prog}: error: {error}")


def load(target: str) -> App:
    name, _, variable = target.partition(":")
    if not all(part.isidentifier() for part in name.split(".")) or name.endswith(".py"):
        raise _NotFound(f"expected the name of a module, such as myapp.jobs:app, not {target!r}")
    try:
        module = importlib.import_module(name)
    except ModuleNotFoundError as error:
        if f"{name}.".startswith(f"{error.name}."):
            raise _NotFound(f"there is no module {name} in the current folder or on PYTHONPATH") from None
        raise
    app = getattr(module, variable or "app", None)
    if not isinstance(app, App):
        raise _NotFound(f"the module {name} has no gearmesh.App named {variable or 'app'}")
    return app
