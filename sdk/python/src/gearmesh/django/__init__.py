"""Backend for `django.tasks`, and the Django app with its commands. docs/using/django.md is the introduction."""

from gearmesh.django._backend import Backend, get_app
from gearmesh.django._using import using

__all__ = ["Backend", "get_app", "using"]
