import { JobState as ProtoState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  Disposition,
  type JobEvent,
  JobEventKind,
  type RunJobRequest,
  type WatchJobRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import type {
  JobEventKindForWatchers,
  JobWatcher,
  ReadOptions,
} from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobView } from '../../../../cluster/state/types.js';
import { evictionHint } from '../../../../shared/common/eviction-text.js';
import { readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { DISPOSITIONS, hasProgress, STATES, toBlob, toJobError } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toTimestamp, toTimestampIfSet } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { PacedWatcher } from '../../common/paced-watcher.js';
import { type ResponseStream, shuttingDownError } from '../transport/call.js';
import { submitOne } from './submit.js';

export async function runJob(
  deps: Deps,
  request: RunJobRequest,
  out: ResponseStream<JobEvent>,
): Promise<void> {
  const { namespace, result } = await submitOne(deps, request, true, out);
  out.mayBeApplied = () => true;
  // grpc-js keeps the request for as long as the job runs.
  request.job!.payload = NO_BYTES;
  out.releaseRequest();
  // This node has already applied the submission, so a local read is sufficient.
  const read: ReadOptions = {
    consistency: 'eventual',
    minRevision: result.revision,
    signal: out.signal,
  };
  try {
    await follow(deps, namespace, result.jobId, read, DISPOSITIONS[result.disposition], out);
  } catch (error) {
    const isGone = error instanceof GearmeshError && error.code === 'NOT_FOUND';
    if (!isGone || result.disposition !== 'coalesced' || request.job?.unique?.window === undefined)
      throw error;
    out.mayBeApplied = null;
    const message = `job.unique_key: the submission joined job ${result.jobId}, which is no longer stored${evictionHint(error.message)}`;
    throw new GearmeshError('NOT_FOUND', { message, metadata: { field: 'unique_key' } });
  }
}

export async function watchJob(
  deps: Deps,
  request: WatchJobRequest,
  out: ResponseStream<JobEvent>,
): Promise<void> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  const read = readOptions(checker, request, out);
  checker.throwIfInvalid();
  await follow(deps, namespace, id, read, Disposition.UNSPECIFIED, out);
}

async function follow(
  deps: Deps,
  namespace: string,
  id: string,
  read: ReadOptions,
  disposition: Disposition,
  out: ResponseStream<JobEvent>,
): Promise<void> {
  const drain = () => out.fail(shuttingDownError());
  deps.draining.addEventListener('abort', drain, { once: true });
  out.onEnd(() => deps.draining.removeEventListener('abort', drain));
  const watcher = jobEvents(deps, id, disposition, out, out);
  out.onEnd(() => watcher.close());
  const watch = await deps.api.watchJob(namespace, id, watcher, read);
  out.onEnd(() => watch.close());
}

const KINDS: { readonly [kind in JobEventKindForWatchers]: JobEventKind } = {
  accepted: JobEventKind.ACCEPTED,
  queued: JobEventKind.QUEUED,
  started: JobEventKind.STARTED,
  'attempt-failed': JobEventKind.ATTEMPT_FAILED,
  cancelling: JobEventKind.CANCELLING,
  ended: JobEventKind.ENDED,
};

const NO_BYTES = new Uint8Array(0);

/** Receiver of the events of one job: its own call, or its share of a SubmitStream. */
export interface EventReceiver extends Pick<ResponseStream<JobEvent>, 'end' | 'fail'> {
  send(event: JobEvent): void;
}

/**
 * Returns the watcher that sends the events of one job to a client. While `followBytesMax` bytes of them wait, progress is dropped, and
 * data chunks are replaced by a gap. Changes of the job's state are always sent.
 */
export function jobEvents(
  deps: Deps,
  id: string,
  disposition: Disposition,
  out: EventReceiver,
  { flow, loader }: Pick<ResponseStream<unknown>, 'flow' | 'loader'>,
): PacedWatcher {
  const watcher = new JobEventSender(deps, id, disposition, out);
  return new PacedWatcher({
    api: deps.api,
    flow,
    loader,
    watcher,
    backlogBytesMax: deps.limits.followBytesMax,
  });
}

class JobEventSender implements JobWatcher {
  readonly #deps: Deps;
  readonly #id: string;
  readonly #disposition: Disposition;
  readonly #out: EventReceiver;
  /** Attempt of the latest change of state, and the latest lease. Progress events belong to them. */
  #attempt = 0;
  #lease: number | undefined;

  constructor(deps: Deps, id: string, disposition: Disposition, out: EventReceiver) {
    this.#deps = deps;
    this.#id = id;
    this.#disposition = disposition;
    this.#out = out;
  }

  state(kind: JobEventKindForWatchers, job: JobView): void {
    const event = this.#event(KINDS[kind]);
    event.state = STATES[job.state];
    event.revision = toRevision(job.revision);
    event.attempt = job.attempt;
    this.#attempt = job.attempt;
    if (job.state === 'running') this.#lease = job.token;
    else if (job.finishedWall !== 0) this.#lease = job.lastToken || undefined;
    const last = job.attempts.at(-1);
    switch (kind) {
      case 'accepted':
        event.disposition = this.#disposition;
        event.serverTime = toTimestamp(this.#deps.api.wallMs());
        if (hasProgress(job)) event.progress = { ...job.progress };
        if (job.state !== 'running') break;
        event.worker = last?.worker ?? '';
        event.lease = this.#lease;
        break;
      case 'started':
        event.worker = last?.worker ?? '';
        event.lease = this.#lease;
        break;
      case 'attempt-failed':
        event.worker = last?.worker ?? '';
        event.error = toJobError(last?.error ?? job.error);
        event.failedAt = toTimestampIfSet(last?.endedWall ?? 0);
        event.retryAt = job.state === 'scheduled' ? toTimestampIfSet(job.dueWall) : undefined;
        break;
      case 'ended':
        event.result = job.result;
        event.resultBlob = toBlob(job.resultBlob);
        event.resultContentType = job.resultContentType;
        event.lease = this.#lease;
        event.dataCount = job.dataCount;
        event.error = toJobError(job.error);
        break;
      case 'queued':
      case 'cancelling':
        break;
    }
    this.#out.send(event);
    if (kind === 'ended') this.#out.end();
  }

  progress(numerator: number, denominator: number, message: string): void {
    const event = this.#event(JobEventKind.PROGRESS);
    event.attempt = this.#attempt;
    event.lease = this.#lease;
    event.progress = { numerator, denominator, message };
    this.#out.send(event);
  }

  data(attempt: number, first: number, chunks: readonly Uint8Array[], token: number): void {
    if (chunks.length === 0) return;
    const event = this.#event(JobEventKind.DATA);
    event.attempt = attempt;
    event.lease = token;
    event.dataFirst = first;
    event.data = chunks as Uint8Array[];
    this.#out.send(event);
  }

  dataGap(attempt: number, from: number, to: number, token: number): void {
    const event = this.#event(JobEventKind.DATA_GAP);
    event.attempt = attempt;
    event.lease = token;
    event.gapFrom = from;
    event.gapTo = to;
    this.#out.send(event);
  }

  failed(error: GearmeshError): void {
    this.#out.fail(error);
  }

  #event(kind: JobEventKind): JobEvent {
    return {
      kind,
      jobId: this.#id,
      state: ProtoState.UNSPECIFIED,
      revision: '',
      attempt: 0,
      worker: '',
      progress: undefined,
      dataFirst: 0,
      data: [],
      gapFrom: 0,
      gapTo: 0,
      error: undefined,
      retryAt: undefined,
      result: NO_BYTES,
      resultContentType: '',
      dataCount: 0,
      disposition: Disposition.UNSPECIFIED,
      serverTime: undefined,
      resultBlob: undefined,
      lease: undefined,
      failedAt: undefined,
    };
  }
}
