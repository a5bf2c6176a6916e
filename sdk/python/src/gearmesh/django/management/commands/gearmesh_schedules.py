import inspect
from dataclasses import asdict
from typing import Any, cast

from django.conf import settings
from django.core.management.base import BaseCommand, CommandError, CommandParser

from gearmesh import GearmeshError, Schedule
from gearmesh.django._backend import Backend
from gearmesh.django._tasks import find
from gearmesh.django._worker import backend_of


class Command(BaseCommand):
    help = "Creates, changes and deletes schedules so that a set equals the option SCHEDULES of a backend."

    def add_arguments(self, parser: CommandParser) -> None:
        add = parser.add_argument
        add("set", help="name of the set, such as that of the project")
        add("--backend", default="default", metavar="ALIAS", help="entry of the setting TASKS")
        add("--dry-run", action="store_true", help="only show the changes")

    def handle(self, *args: Any, **options: Any) -> None:
        backend = backend_of(options["backend"])
        if "SCHEDULES" not in backend.options:
            raise CommandError(f"TASKS[{backend.alias!r}]['OPTIONS'] has no SCHEDULES")
        schedules = {}
        for name, entry in backend.options["SCHEDULES"].items():
            try:
                schedules[name] = _schedule(backend, **entry)
            except (TypeError, ValueError) as error:
                raise CommandError(f"SCHEDULES[{name!r}]: {error}") from error
        try:
            changes = backend.app.apply_schedules(
                options["set"], schedules, dry_run=options["dry_run"], allow_empty=True
            )
        except GearmeshError as error:
            raise CommandError(error) from error
        for effect, names in asdict(changes).items():
            if names:
                self.stdout.write(f"{effect}: {', '.join(names)}")


def _schedule(
    backend: Backend, task: str = "", args: Any = (), kwargs: Any = None, paused: bool = False, **timing: Any
) -> Schedule:
    found = find(str(task), backend.options.get("MODULES", ()))
    if found is None:
        raise ValueError(f"task: there is no task {task!r}")
    if not isinstance(args, list | tuple):
        raise TypeError(f"args: expected a list, not {args!r}")
    inspect.signature(found.func).bind(*[None] * found.takes_context, *args, **(kwargs or {}))
    if "cron" in timing:
        timing.setdefault("time_zone", settings.TIME_ZONE)
    function, call = backend._prepare(found, args, kwargs or {}, None)
    return Schedule(function._spec(call), cast(Any, timing), paused)
