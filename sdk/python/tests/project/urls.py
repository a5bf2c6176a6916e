from api import default_task_backend, task
from django.http import JsonResponse
from django.urls import path


@task
def beside_a_view(number):
    return number + 1


def wait(request, number):
    result = beside_a_view.enqueue(number)
    print(f"request {number} is waiting", flush=True)
    return JsonResponse(default_task_backend.app.job(result.id).result(240), safe=False)


async def enqueue(request, number):
    return JsonResponse({"id": (await beside_a_view.aenqueue(number)).id})


urlpatterns = [path("wait/<int:number>", wait), path("enqueue/<int:number>", enqueue)]
