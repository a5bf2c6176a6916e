#!/usr/bin/env bash
# The calls of the HTTP API that docs/using/http.md does not show, with the same cluster and worker.
# Lines with "#>" show the output of the command above them.
set -euo pipefail
api=http://127.0.0.1:7732/v1

# Send a file, and read the payload of a job.
seq 100000 > numbers.txt
curl -fsS -H 'Content-Type: text/plain' --data-binary @numbers.txt "$api/run/reverse" | tail -n 1
#> 000001
id=$(curl -s -d 'report.pdf' "$api/submit/report/send?key=acme" | jq -r .id)
curl -s "$api/jobs/$id/payload"
#> report.pdf

# Count the jobs of a queue, and those that run or could start.
curl -s "$api/queues/report/send" | jq -c '[.waiting.normal, .scheduled, .running]'
#> [1,0,0]
curl -s "$api/demand?function=report/send&function=unused"
#> {"demand":1}

# Cancel the job, and queue it again.
curl -s -d 'wrong address' "$api/jobs/$id/cancel"
#> {"revision":"…"}
curl -s -X POST "$api/jobs/$id/retry"
#> {"revision":"…"}

# Report progress, log, and save a checkpoint for later attempts. A snooze or a release does not count as an attempt.
take() { curl -s -X POST -o /dev/null -w '%header{gearmesh-lease}' "$api/lease?function=$1&wait=30s"; }
lease=$(take report/send)
curl -s -d 'sending' "$api/jobs/$id/progress?lease=$lease&done=500&of=800"
curl -s --json '{"sent":500}' "$api/jobs/$id/checkpoint?lease=$lease"
curl -s -X POST "$api/jobs/$id/snooze?lease=$lease&after=100ms"
curl -s -X POST "$api/jobs/$id/release?lease=$(take report/send)"
lease=$(take report/send)
curl -s "$api/jobs/$id/checkpoint?lease=$lease"
#> {"sent":500}
curl -s -d 'sent 500 of 800 mails' "$api/jobs/$id/log?lease=$lease"
curl -s -d 'no route to 10.0.0.5' "$api/jobs/$id/fail?lease=$lease&code=SMTP&retry=false"
curl -s "$api/jobs/$id?view=full" | jq -j '.attempt, " ", .log'
#> 1 sent 500 of 800 mails

# Find failed jobs, and repair them.
curl -s "$api/ends?function=report/send&state=failed" | jq -c '[.ends[].job.state, .more]'
#> ["failed",false]
curl -s "$api/failures?function=report/send" | jq -c '.groups[] | [.error_signature, .jobs, .unacknowledged]'
#> ["SMTP: no route to *",1,1]
curl -s "$api/jobs?key=acme&since=1d&order=newest" | jq -c '[.jobs[] | [.function, .state]], .next'
#> [["report/send","failed"]]
#> null
curl -s -X POST "$api/bulk/acknowledge?function=report/send&dry-run=true" | jq .changed
#> 1
curl -s -X POST "$api/jobs/$id/acknowledge"
#> {"revision":"…"}
curl -s -X POST -G --data-urlencode 'signature=SMTP: no route to *' "$api/bulk/retry"
#> {"changed":1,"skipped":0,"as_of":"…","revision":"…","next":null}

# Change a waiting job. Only a job that has ended can be deleted.
curl -s -X POST "$api/jobs/$id/update?priority=high&delay=0"
#> {"revision":"…"}
curl -s -d 'summary.pdf' "$api/jobs/$id/payload"
#> {"revision":"…"}
curl -s -X POST "$api/bulk/cancel?function=report/send&key=acme&reason=obsolete" | jq .changed
#> 1
curl -s -X POST "$api/jobs/$id/delete"
#> {"revision":"…"}
curl -s -X POST "$api/bulk/delete?function=reverse&state=succeeded" | jq '.changed > 0'
#> true

# Set the defaults of a function.
curl -s -X POST "$api/defaults/report/send?attempts=60&backoff=10s&backoff-max=1h&clear=run-timeout"
#> {"revision":"…"}
curl -s "$api/defaults/report/send" | jq -c '[.max_attempts, .max_backoff_ms, .run_timeout_ms]'
#> [60,3600000,null]

# Declare schedules.
curl -s "$api/schedules/apply" -d '{"set": "shop", "schedules": [{"name": "nightly", "function": "report", "cron": "30 2 * * *"}]}'
#> {"set":"shop","dry_run":false,"created":["nightly"],"changed":[],"removed":[],"unchanged":[],"ids":{"nightly":"…"},"revision":"…"}

# Debounce submissions.
for text in draft final; do curl -s -d $text "$api/submit/index?unique=doc-7&debounce=30s&debounce-max=5m" | jq -r .disposition; done
#> created
#> replaced

# Let a job wait for a group.
curl -s -X POST "$api/groups?id=words&keep=true" | jq -r .state
#> open
last=$(curl -s -X POST "$api/submit/join?after=group:words" | jq -r .id)
for word in olleH dlroW; do curl -s -o /dev/null -d $word "$api/submit/reverse?group=words"; done
curl -s -o /dev/null -X POST "$api/groups/words/close"
curl -s "$api/groups/words?wait=30s" | jq -c '[.state, .counts.succeeded]'
#> ["succeeded",2]

# Its worker reads the jobs for which it has waited.
lease=$(take join)
curl -s "$api/jobs/$last/inputs?lease=$lease" | tee inputs.json | jq -c '[.inputs[].result]'
#> ["Hello","World"]
curl -s "$api/jobs/$last/input?lease=$lease&job=$(jq -r '.inputs[0].job_id' inputs.json)"
#> Hello

# Cancel a group, and delete it after its end.
curl -s -o /dev/null -X POST "$api/groups?id=imports/may"
curl -s -X POST "$api/groups/imports/may/cancel" | jq -r .state
#> cancelled
curl -s -X POST "$api/groups/imports/may/delete"
#> {"revision":"…"}
curl -s "$api/groups" | jq -c '[.groups[].id]'
#> ["words"]

# Send a signal by the id or the unique key of a job, and record a step.
id=$(curl -s -X POST "$api/submit/contract?unique=contract-7" | jq -r .id)
curl -s --json '"legal"' "$api/jobs/$id/signal?name=signed" | jq .duplicate
#> false
curl -s --json '"legal"' "$api/signal/contract?unique=contract-7&name=signed" | jq .duplicate
#> true
lease=$(take 'contract&steps=true')
curl -s --json '{"pages":3}' "$api/jobs/$id/steps?lease=$lease&name=print&kind=run"
curl -s "$api/jobs/$id/steps?lease=$lease" | jq -c '[.journal[].name]'
#> ["signed","print"]

# Send messages, and restart the job with a new payload.
curl -s --json '"hello"' "$api/jobs/$id/send?name=chat&id=m1" | jq .duplicate
#> false
curl -s --json '"hello"' "$api/send/contract?unique=contract-7&name=chat&id=m1" | jq .duplicate
#> true
curl -s --json '"hello"' "$api/send-or-start/helpdesk?unique=ada&name=chat&input=null" | jq .started
#> true
curl -s --json '{"year":2}' "$api/jobs/$id/restart?lease=$lease&round=0"
