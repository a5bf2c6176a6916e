import type {
  JobEventKindForWatchers,
  JobWatcher,
  NodeApi,
} from '../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { JobView } from '../../../cluster/state/types.js';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { Outflow } from '../../../shared/base/transit/outflow.js';
import { evictionHint } from '../../../shared/common/eviction-text.js';
import { lengthOf } from '../../../shared/common/parts.js';
import type { Loader, Loading } from './whole-content.js';

/** Memory for an event that waits, besides its content. A change of state with no more content than this need not wait. */
const EVENT_BYTES = 256;
/** Part of the share `slow` up to which results are kept. Beyond it, they are read again, which fails if the job is deleted first. */
const RESULTS_SHARE = 0.5;
/** The results of jobs with a shorter retention of their own may use all of that share. */
const SHORT_RETENTION_MS = 600_000;

/** The copy of a result that all watchers of its job share. The bytes of a view are valid only in this turn. */
const results = new WeakMap<JobView, Uint8Array>();

interface WaitingEvent {
  /** Room that the event needs when it is sent. */
  readonly bytes: number;
  /** What the event keeps in memory, and its size. */
  readonly source: object;
  readonly keptBytes: number;
  readonly send: () => void | Promise<void>;
}

export interface PacedWatcherParts {
  readonly api: Pick<NodeApi, 'getJob'>;
  readonly flow: Outflow;
  /** With it, the end of a job has the content of its result instead of a blob. */
  readonly loader?: Loader | undefined;
  /** Must add what it sends to `flow`. */
  readonly watcher: JobWatcher;
  /**
   * Size of the waiting events from which data chunks become a gap. Infinity: the protocol has no gaps, so a client that is too far
   * behind is disconnected.
   */
  readonly backlogBytesMax: number;
}

/** Passes the events of a job on in order, each when it has room. The watchers of one job share the events that wait. */
export class PacedWatcher implements JobWatcher {
  readonly acceptsEventsBeforeStart: boolean | undefined;
  /** True once the job has ended, even if that event still waits. */
  hasEnded = false;
  readonly #parts: PacedWatcherParts;
  #events: WaitingEvent[] = [];
  #head = 0;
  #backlogBytes = 0;
  /** The last waiting event, if that is a gap. */
  #gap: { readonly token: number; readonly from: number; to: number } | null = null;
  #isClosed = false;

  constructor(parts: PacedWatcherParts) {
    this.#parts = parts;
    this.acceptsEventsBeforeStart = parts.watcher.acceptsEventsBeforeStart;
  }

  state(kind: JobEventKindForWatchers, job: JobView): void {
    const { watcher, loader } = this.#parts;
    this.hasEnded ||= kind === 'ended';
    if (kind === 'ended' && job.resultBlob !== null && loader !== undefined) {
      this.#addLoaded(withoutBytes(job), loader(`the result of job ${job.id}`, job.resultBlob, 0));
      return;
    }
    const error =
      kind === 'attempt-failed' ? job.attempts.at(-1)?.error : kind === 'ended' ? job.error : null;
    const resultBytes = kind === 'ended' ? job.result.length : 0;
    const bytes =
      resultBytes + (error ? error.message.length + error.details.length + (error.stack?.length ?? 0) : 0);
    if (this.#passes(bytes <= EVENT_BYTES ? 0 : bytes)) {
      watcher.state(kind, job);
      this.#parts.flow.endReservation();
      return;
    }
    const bare = withoutBytes(job);
    if (resultBytes === 0)
      this.#add({ bytes, source: bare, keptBytes: EVENT_BYTES, send: () => watcher.state(kind, bare) });
    else this.#addResult(job, bare);
  }

  progress(numerator: number, denominator: number, message: string): void {
    const send = (): void => this.#parts.watcher.progress(numerator, denominator, message);
    const bytes = EVENT_BYTES + message.length;
    if (this.#passes(bytes)) this.#sendNow(send);
    else if (this.#backlogBytes < this.#parts.backlogBytesMax)
      this.#add({ bytes, source: send, keptBytes: bytes, send }, 1);
  }

  data(attempt: number, first: number, chunks: readonly Uint8Array[], token: number): void {
    const { watcher, flow, backlogBytesMax } = this.#parts;
    const send = (): void => watcher.data(attempt, first, chunks, token);
    const bytes = EVENT_BYTES * chunks.length + lengthOf(chunks);
    if (this.#passes(bytes)) {
      this.#sendNow(send);
      return;
    }
    const event = { bytes, source: chunks, keptBytes: bytes, send };
    if (backlogBytesMax === Infinity) {
      this.#add(event);
      flow.limitBacklogs();
    } else if (this.#backlogBytes >= backlogBytesMax || !this.#add(event, 1)) {
      this.dataGap(attempt, first, first + chunks.length - 1, token);
    }
  }

  dataGap(attempt: number, from: number, to: number, token: number): void {
    const { watcher } = this.#parts;
    if (this.#passes(0)) watcher.dataGap(attempt, from, to, token);
    else if (this.#gap?.token === token && this.#gap.to + 1 === from) this.#gap.to = to;
    else {
      const gap = { token, from, to };
      const send = (): void => watcher.dataGap(attempt, gap.from, gap.to, token);
      if (this.#add({ bytes: 0, source: gap, keptBytes: EVENT_BYTES, send })) this.#gap = gap;
    }
  }

  failed(error: GearmeshError): void {
    const send = (): void => this.#parts.watcher.failed(error);
    if (this.#passes(0)) send();
    else this.#add({ bytes: 0, source: send, keptBytes: EVENT_BYTES, send });
  }

  /** Discards the events that wait. */
  close(): void {
    this.#isClosed = true;
    this.#parts.flow.forget(this.#continue);
    while (this.#isWaiting) this.#shift();
  }

  get #isWaiting(): boolean {
    return this.#head < this.#events.length;
  }

  /** True if the event may be sent now. */
  #passes(bytes: number): boolean {
    return (
      !this.#isWaiting && !this.#isClosed && (bytes === 0 || this.#parts.flow.take(bytes, this.#continue))
    );
  }

  /** The watcher may send nothing for an event, which would leave its reservation. */
  #sendNow(send: () => void): void {
    send();
    this.#parts.flow.endReservation();
  }

  /** Returns false if the event is not kept. `share`: see `Outflow.keep`. */
  #add(event: WaitingEvent, share = Infinity): boolean {
    if (this.#isClosed || !this.#parts.flow.keep(event.source, event.keptBytes, share)) return false;
    this.#events.push(event);
    this.#backlogBytes += event.keptBytes;
    this.#gap = null;
    return true;
  }

  #addResult(job: JobView, bare: JobView): void {
    const { watcher } = this.#parts;
    const bytes = job.result.length;
    const result = results.get(job) ?? Buffer.from(job.result);
    results.set(job, result);
    const isDeletedSoon = job.retentionMs >= 0 && job.retentionMs < SHORT_RETENTION_MS;
    const send = (): void => watcher.state('ended', { ...bare, result });
    if (this.#add({ bytes, source: result, keptBytes: bytes, send }, isDeletedSoon ? 1 : RESULTS_SHARE))
      return;
    this.#add({ bytes, source: bare, keptBytes: EVENT_BYTES, send: readingAgain(this.#parts, bare) });
  }

  #addLoaded(job: JobView, { bytes, load, keepsBlob }: Loading): void {
    const { watcher } = this.#parts;
    const resultBlob = keepsBlob ? job.resultBlob : null;
    const send = (): Promise<void> =>
      load().then(
        (result) => watcher.state('ended', { ...job, result, resultBlob }),
        (error: GearmeshError) => watcher.failed(error),
      );
    const isFirst = !this.#isWaiting;
    if (this.#add({ bytes, source: job, keptBytes: EVENT_BYTES, send }) && isFirst) this.#continue();
  }

  #shift(): WaitingEvent {
    const event = this.#events[this.#head]!;
    this.#events[this.#head++] = SENT;
    if (this.#head * 2 >= this.#events.length)
      [this.#events, this.#head] = [this.#events.slice(this.#head), 0];
    if (event.source === this.#gap) this.#gap = null;
    this.#backlogBytes -= event.keptBytes;
    this.#parts.flow.drop(event.source, event.keptBytes);
    return event;
  }

  readonly #continue = (): void => {
    const { flow } = this.#parts;
    if (flow.isClosed) this.close();
    while (this.#isWaiting && flow.take(this.#events[this.#head]!.bytes, this.#continue)) {
      const sent = this.#shift().send();
      if (sent instanceof Promise) void sent.then(() => flow.endReservation());
      else flow.endReservation();
    }
  };
}

function withoutBytes(job: JobView): JobView {
  return { ...job, payload: NO_BYTES, result: NO_BYTES, checkpoint: undefined, journal: undefined };
}

const SENT: WaitingEvent = { bytes: 0, source: {}, keptBytes: 0, send: () => {} };

/** Returns a function that reads the result from the state, and reports the end. Unlike a closure of its caller, it keeps no bytes alive. */
function readingAgain({ api, watcher }: PacedWatcherParts, job: JobView): () => Promise<void> {
  const message = `job ${job.id} has succeeded, but was deleted while its result waited for room at this node: keep its result longer`;
  // For NOT_FOUND, a Gearman client would get a failure of the job.
  const deleted = (cause = ''): void =>
    watcher.failed(new GearmeshError('WRONG_STATE', { message: message + evictionHint(cause) }));
  return () =>
    api.getJob(job.namespace, job.id, { consistency: 'eventual', minRevision: 0 }).then(
      ({ seq, result }) => (seq === job.seq ? watcher.state('ended', { ...job, result }) : deleted()),
      (error: GearmeshError) => (error.code === 'NOT_FOUND' ? deleted(error.message) : watcher.failed(error)),
    );
}
