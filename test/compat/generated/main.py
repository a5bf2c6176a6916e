"""The calls of generated-clients.test.ts with the client for Python."""

import sys

from openapi_client import ApiClient, ApiException, Configuration, DefaultApi, NewOutcome

api = DefaultApi(ApiClient(Configuration(host=f"http://{sys.argv[1]}")))

print("json", api.run_job("echo", body=b'{"to":"ada"}', content_type="application/json", key="python").decode())
print("binary", api.run_job("echo", body=bytes(range(256))).hex())

try:
    meta = {"meta.order": "1 & 7", "meta.shop": "a=b, c"}
    print("result", api.run_job("python", body=b"", wait="10ms", meta=meta))
except ApiException as error:
    print("unfinished", error.status, error.headers["Gearmesh-Job"])

headers = api.lease_job_with_http_info(["other", "python"]).headers
job_id = headers["Gearmesh-Job"]
api.complete_job(job_id, int(headers["Gearmesh-Lease"]), body=b"[1]", content_type="application/json")
job = api.get_job(job_id)
print("leased", job_id, job.state.value, job.result_content_type)
print("meta", f"{job.metadata['order']}|{job.metadata['shop']}")

ids = [api.submit_job("python", body=b"next").id for _ in range(2)]
headers = api.lease_job_with_http_info(["python"]).headers
done = NewOutcome(id=ids[0], lease=int(headers["Gearmesh-Lease"]), kind="done", result="ok")
reported = api.report_outcomes(next=["python"], new_outcome=[done])
print("reported", str(reported.outcomes[0].accepted).lower(), reported.jobs[0].payload)
