from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from gearmesh import GearmeshError
from gearmesh.django._worker import load


class Command(BaseCommand):
    help = "Stores the options of all tasks and typed functions as the defaults of their functions."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument(
            "--backend", default="default", metavar="ALIAS", help="entry of the setting TASKS"
        )

    def handle(self, *args: Any, **options: Any) -> None:
        app = load(options["backend"], [], all_functions=True)
        try:
            app.declare_defaults()
        except GearmeshError as error:
            raise CommandError(error) from error
        self.stdout.write(f"declared: {', '.join(app._handlers.definitions)}")
