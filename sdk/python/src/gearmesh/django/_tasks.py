"""Finds the tasks of a project, and names their functions."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import importlib
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, cast

from django.conf import settings
from django.utils.module_loading import autodiscover_modules

from gearmesh._codec import JSON, exactly
from gearmesh.django._api import Task


@dataclass
class Call:
    """Input of the job of a task."""

    args: list[Any] = field(default_factory=list)
    kwargs: dict[str, Any] = field(default_factory=dict)

    @staticmethod
    def decode(payload: bytes) -> Call:
        return cast(Call, exactly(Call).decode(payload, JSON, "the arguments"))


def function_name(queue: str, task: Task[..., Any]) -> str:
    return f"{queue}/{task.module_path}"


def discover(modules: Iterable[str]) -> dict[str, Task[..., Any]]:
    """Imports `modules` and the module `tasks` of each app. Returns all loaded tasks by their paths."""
    autodiscover_modules("tasks")
    # The URLs import the views, and so the tasks that the views enqueue.
    urls = [settings.ROOT_URLCONF] if isinstance(getattr(settings, "ROOT_URLCONF", None), str) else []
    for name in (*urls, *modules):
        importlib.import_module(name)
    values = (
        v for module in list(sys.modules.values()) for v in list(getattr(module, "__dict__", {}).values())
    )
    # `isinstance` would evaluate lazy objects.
    return {value.module_path: value for value in values if issubclass(type(value), Task)}


def find(path: str, modules: Iterable[str]) -> Task[..., Any] | None:
    """Never imports `path` itself, because any submitter can choose the name of a function."""
    module, _, name = path.rpartition(".")
    task = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    return task if issubclass(type(task), Task) else discover(modules).get(path)
