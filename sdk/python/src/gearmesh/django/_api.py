"""The API for tasks: `django.tasks`, or the package `django-tasks` if Django lacks it or the project uses it."""

from importlib.util import find_spec
from typing import TYPE_CHECKING

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

if TYPE_CHECKING or (
    find_spec("django.tasks") and not (settings.configured and "django_tasks" in settings.INSTALLED_APPS)
):
    from django.tasks import signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
    from django.tasks.exceptions import TaskResultDoesNotExist
    from django.utils.json import normalize_json
elif find_spec("django_tasks"):
    from django_tasks import signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
    from django_tasks.exceptions import TaskResultDoesNotExist
    from django_tasks.utils import normalize_json
else:
    raise ImproperlyConfigured("before Django 6.0, gearmesh.django needs: pip install 'django-tasks>=0.12'")

if not hasattr(TaskResultStatus, "SUCCESSFUL"):
    raise ImproperlyConfigured("gearmesh.django needs a newer package: pip install 'django-tasks>=0.12'")

__all__ = [
    "BaseTaskBackend",
    "Task",
    "TaskContext",
    "TaskError",
    "TaskResult",
    "TaskResultDoesNotExist",
    "TaskResultStatus",
    "normalize_json",
    "signals",
    "task_backends",
]
