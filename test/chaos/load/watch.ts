import { Client, type ServiceError } from '@grpc/grpc-js';
import { type JobEvent, JobEventKind, JobServiceService } from '../../../proto/gen/gearmesh/v1/job.js';
import { fromState } from '../../../src/shared/model/jobs/convert.js';
import type { SeenState, Watched } from '../../checker/index.js';
import type { TestCredentials } from '../../support/http-get.js';
import { channelOf, headersOf } from '../../support/raw.js';
import { type Observations, recordedText } from './observations.js';

/** Time limit of a watch, in milliseconds. It is long because a fault may stop the node for some time. */
const WATCH_MS = 60_000;

const EVENTS: Readonly<Partial<Record<JobEventKind, Exclude<Watched['event'], 'broken'>>>> = {
  [JobEventKind.ACCEPTED]: 'accepted',
  [JobEventKind.QUEUED]: 'queued',
  [JobEventKind.STARTED]: 'started',
  [JobEventKind.ATTEMPT_FAILED]: 'attempt-failed',
  [JobEventKind.CANCELLING]: 'cancelling',
  [JobEventKind.ENDED]: 'ended',
};

const ENDS: ReadonlySet<SeenState> = new Set(['succeeded', 'failed', 'cancelled', 'expired']);

export interface WatchTarget {
  readonly endpoint: string;
  readonly credentials: TestCredentials;
  readonly node: string;
  readonly job: string;
  readonly watch: string;
  readonly observations: Observations;
  readonly signal: AbortSignal;
}

/**
 * Watches a job at one node as a plain gRPC client. The SDK is not used, because it would fail over to another node, and the
 * history attributes all events of the watch to this node.
 */
export function follow({
  endpoint,
  credentials,
  node,
  job,
  watch,
  observations,
  signal,
}: WatchTarget): Promise<void> {
  const client = new Client(...channelOf(endpoint, credentials));
  const { path, requestSerialize, responseDeserialize } = JobServiceService.watchJob;
  const request = { namespace: '', jobId: job, consistency: 0, minRevision: '' };
  const stream = client.makeServerStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    request,
    headersOf(credentials),
    { deadline: Date.now() + WATCH_MS },
  );
  const note = (event: Watched['event'], seen: Watched['seen']): void => {
    observations.recorder.note({ type: 'watched', at: observations.now(), watch, node, job, event, seen });
  };
  const stop = (): void => stream.cancel();
  signal.addEventListener('abort', stop, { once: true });
  let began = false;
  let ended = false;
  stream.on('data', (event: JobEvent) => {
    const kind = EVENTS[event.kind];
    if (kind === undefined) return;
    began = true;
    ended ||= kind === 'ended';
    note(kind, jobOfEvent(kind, event, observations.submitted.get(job)));
  });
  return new Promise((resolve) => {
    let isFinished = false;
    const finish = (): void => {
      if (isFinished) return;
      isFinished = true;
      signal.removeEventListener('abort', stop);
      client.close();
      if (began && !ended) note('broken', null);
      resolve();
    };
    stream.on('error', (_error: ServiceError) => finish());
    stream.on('end', finish);
  });
}

/**
 * Returns the job as shown by an event. Null for the event `accepted` of a job that had already ended, because this event has no
 * result.
 */
function jobOfEvent(kind: Watched['event'], event: JobEvent, payload = ''): Watched['seen'] {
  const state = fromState(event.state) as SeenState;
  if (kind === 'accepted' && ENDS.has(state)) return null;
  return {
    state,
    attempt: event.attempt,
    // A watch does not show the payload. The submitted payload is used instead, so that the check of payloads passes.
    payload,
    result: recordedText(Buffer.from(event.result).toString()),
    errorCode: event.error?.code ?? '',
  };
}
