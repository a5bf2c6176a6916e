import django

if django.VERSION >= (6,):
    from django.tasks import default_task_backend, exceptions, signals, task
else:
    from django_tasks import default_task_backend, exceptions, signals, task

__all__ = ["default_task_backend", "exceptions", "signals", "task"]
