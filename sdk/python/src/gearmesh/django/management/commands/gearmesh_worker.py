from functools import partial
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from gearmesh import GearmeshError
from gearmesh._worker.command import add_flags, work
from gearmesh.django._worker import load


class Command(BaseCommand):
    help = "Runs the tasks of a Gearmesh backend until SIGTERM or SIGINT."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument(
            "--backend", default="default", metavar="ALIAS", help="entry of the setting TASKS"
        )
        parser.add_argument(
            "--queue", action="append", metavar="NAMES", help="run only these queues, separated by commas"
        )
        parser.add_argument(
            "--all-functions",
            action="store_true",
            help="with --queue, also run the typed functions of other queues",
        )
        add_flags(parser)

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            work(partial(load, options["backend"], options["queue"] or [], options["all_functions"]), options)
        except (GearmeshError, RuntimeError, ValueError) as error:
            raise CommandError(error) from error
