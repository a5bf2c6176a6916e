#!/bin/sh
# A job as a shell script: counts how often each word occurs in the payload, and lists the most frequent word first.
#
#     npx gearmesh work words --concurrency 2 -- sh examples/shell/words.sh
#     npx gearmesh submit words 'the cat and the hat' --wait
#
# Standard input is the payload, standard output the result. If the script fails, its standard error becomes the error
# message. Exit code 65 fails the job without a retry; after any other failure, the retry policy of the job applies.
set -eu

# Send the lease token with requests to other systems. It increases with every lease in the cluster, so that these systems
# can reject requests of an older attempt.
echo "job $GEARMESH_JOB_ID, attempt $GEARMESH_ATTEMPT, lease $GEARMESH_LEASE_TOKEN" >&2

words=$(tr -cs '[:alnum:]' '\n' | tr '[:upper:]' '[:lower:]' | sed '/^$/d')
if [ -z "$words" ]; then
  echo 'the payload contains no words' >&2
  exit 65
fi
echo "$words" | sort | uniq -c | sort -k1,1nr -k2 | sed 's/^ *//'
