import json
import sys

answers = open(3, "wb")
for line in sys.stdin.buffer:
    job = json.loads(line)
    result = sys.stdin.buffer.read(job["size"])[::-1]
    answers.write(b"done %d\n" % len(result) + result)
    answers.flush()
