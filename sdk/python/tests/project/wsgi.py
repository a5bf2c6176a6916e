import sys

from asgiref.sync import async_to_sync
from django.core.wsgi import get_wsgi_application
from store.tasks import add

application = get_wsgi_application()

# With --preload, gunicorn forks a process that has open connections and a thread for submissions.
add.get_result(add.enqueue(1, 1).id)
if "--preload" in sys.argv:
    async_to_sync(add.aenqueue)(2, 2)
