import type { Client, JobInfo } from '../../../sdk/client/index.js';
import { contains } from '../../../shared/base/text/contains.js';
import { wholeJobs } from './export.js';

/** Yields the jobs that contain a text, without their content. It compares as the dashboard does, and also reads results and large payloads. */
export async function* withText(
  client: Client,
  query: Parameters<typeof wholeJobs>[1],
  text: string,
): AsyncGenerator<JobInfo> {
  const part = text.toLowerCase();
  const none = new Uint8Array();
  for await (const job of wholeJobs(client, query)) {
    const attempts = [...job.earlierAttempts, ...job.attempts];
    const texts = [
      ...[job.id, job.function, job.key, job.uniqueKey, job.groupId, job.scheduleId, job.traceparent],
      ...Object.entries(job.metadata).flat(),
      ...[job, ...attempts].flatMap(({ error }) => (error === undefined ? [] : [error.code, error.message])),
      ...attempts.map(({ worker }) => worker),
      Buffer.from(job.payload).toString(),
      Buffer.from(job.result).toString(),
    ];
    if (texts.some((one) => contains(one, part))) yield { ...job, payload: none, result: none };
  }
}
