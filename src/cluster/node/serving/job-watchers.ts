import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { evictionHint } from '../../../shared/common/eviction-text.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import { missingJob } from '../../state/jobs/evictions.js';
import type { JobEventKind, JobView } from '../../state/types.js';
import type { JobEventKindForWatchers, JobWatcher, Watch } from '../contract/interface.js';
import { type LiveData, type LiveSink, REPLAY_AFTER_END_MS } from './live-data.js';

/** Maximum delay of a job's end while its last data chunks arrive from the worker's node, milliseconds. */
const LATE_DATA_MS = 1_000;
/**
 * Maximum number and total size of buffered messages. They are buffered until this node has applied the start of their attempt.
 */
const BUFFERED_MAX = 1_024;
const BUFFERED_BYTES_MAX = 1024 * 1024;

interface Progress {
  readonly numerator: number;
  readonly denominator: number;
  readonly message: string;
}

/** One message of a worker: chunks `first`, `first` + 1, …, or progress. */
type BufferedMessage =
  | { readonly first: number; readonly chunks: readonly Uint8Array[] }
  | { readonly progress: Progress };

interface Watched {
  readonly watchers: Set<JobWatcher>;
  /** Token of the newest lease that has sent data or has started; 0: none since the watch began. */
  token: number;
  /**
   * Token of the newest lease whose start was reported to the watchers. It is 0 if no start was reported, or if `resync` found
   * that the job is waiting again.
   */
  startedToken: number;
  attempt: number;
  /** Number of the next chunk of the lease `token`. */
  next: number;
  /** Messages of `token` that arrived before its start, for watchers that expect the start first. */
  buffered: BufferedMessage[];
  bufferedBytes: number;
  /** Number of chunks, by token, of the leases that a newer one has replaced before their start was reported. */
  skipped: Map<number, number> | null;
  /** The position in the lease before `token`, whose last chunks can arrive after the next start. */
  previous: { readonly token: number; next: number } | null;
  /** Progress that `add` reported from the job's state. If the worker's node replays the same report, it is skipped. */
  reported: Progress | null;
  /** The ended job while its end is delayed for the last data; otherwise null. */
  end: JobView | null;
  endTimer: Timer | null;
}

export interface JobWatchersParts {
  readonly core: Core;
  readonly clock: Clock;
  readonly liveData: LiveData;
  /** Called when a watcher has got the end of an unacknowledged foreground job. */
  readonly failureDelivered: (job: JobView) => void;
}

/** Clients of this node that follow jobs. All watchers of one job are at the same position in its data. */
export class JobWatchers implements LiveSink {
  readonly #parts: JobWatchersParts;
  readonly #watched = new Map<number, Watched>();

  constructor(parts: JobWatchersParts) {
    this.#parts = parts;
    parts.liveData.setSink(this);
  }

  get size(): number {
    return this.#watched.size;
  }

  /** True if there are at least this many watchers. */
  hasAtLeast(count: number): boolean {
    let left = count;
    for (const { watchers } of this.#watched.values()) {
      left -= watchers.size;
      if (left <= 0) return true;
    }
    return false;
  }

  /**
   * Adds a watcher and reports the current state of the job. For an ended job it reports the end at once, unless the last
   * data can still arrive.
   */
  add(job: JobView, watcher: JobWatcher): Watch {
    watcher.state('accepted', job);
    const ended = isEnded(job);
    for (const failed of failures(job, ended)) watcher.state('attempt-failed', failed);
    const recent = this.#parts.core.wall - job.finishedWall < REPLAY_AFTER_END_MS;
    if (ended && (job.dataCount === 0 || !recent || this.#watched.has(job.seq))) {
      // The chunks can no longer be replayed: report the gap before the end.
      if (job.dataCount > 0) watcher.dataGap(job.attempt, 0, job.dataCount - 1, job.lastToken);
      this.#reportEnd(watcher, job);
      return { close: () => {} };
    }
    if (job.state === 'running') watcher.state('started', job);
    const isReported = job.progress.denominator > 0;
    if (isReported) {
      watcher.progress(job.progress.numerator, job.progress.denominator, job.progress.message);
    }
    let entry = this.#watched.get(job.seq);
    if (entry === undefined) {
      // A queued job with a token is reserved, so its attempt has not started.
      const token = job.state === 'running' ? job.token : ended ? job.lastToken : 0;
      entry = {
        watchers: new Set([watcher]),
        token,
        startedToken: token,
        attempt: job.attempt,
        next: 0,
        buffered: [],
        bufferedBytes: 0,
        skipped: null,
        previous: null,
        reported: isReported ? job.progress : null,
        end: null,
        endTimer: null,
      };
      this.#watched.set(job.seq, entry);
      const added = entry;
      // The job ended a moment ago: its worker's node still has the last chunks.
      if (ended) this.#awaitData(job.seq, added, job);
      const at = (): { token: number; next: number } => ({ token: added.token, next: added.next });
      this.#parts.liveData.watch(job.seq, at, this.#parts.core.nodeOfLease(job.seq));
    } else {
      // The new watcher has missed the earlier chunks of a running lease, unless they are still buffered for it until its start.
      if (entry.next > 0 && job.token === entry.token && acceptsNow(entry, watcher))
        watcher.dataGap(entry.attempt, 0, entry.next - 1, entry.token);
      entry.watchers.add(watcher);
    }
    const seq = job.seq;
    const joined = entry;
    return {
      close: () => {
        joined.watchers.delete(watcher);
        if (joined.watchers.size === 0 && this.#watched.get(seq) === joined) this.#drop(seq, joined);
      },
    };
  }

  /** Reports a change of the job. Called while entries are applied. */
  job(seq: number, kind: JobEventKind): void {
    if (this.#watched.size === 0) return;
    const entry = this.#watched.get(seq);
    if (entry === undefined) return;
    if (entry.end !== null) {
      // The job had already ended and has changed again, for example by a retry: do not wait for its last data any longer.
      this.#end(seq, entry, entry.end);
      return;
    }
    if (kind === 'deleted') {
      this.#fail(seq, entry, deleted(this.#parts.core));
      return;
    }
    if (kind === 'progress') return; // the worker's node sends progress directly
    const job = this.#parts.core.job(seq);
    if (job === null) return;
    if (kind === 'started') {
      if (job.token > entry.token) switchLease(entry, job.token);
      entry.attempt = job.attempt;
      this.#notify(entry, 'started', job);
      if (job.token === entry.token) sendBuffered(entry);
      else reportSkipped(entry, job.token);
      entry.startedToken = job.token;
      return;
    }
    if (kind !== 'ended') {
      this.#notify(entry, kind, job);
      return;
    }
    if (entry.next >= job.dataCount || job.state !== 'succeeded') {
      this.#end(seq, entry, job);
      return;
    }
    this.#awaitData(seq, entry, job);
  }

  data(seq: number, token: number, first: number, chunks: readonly Uint8Array[]): void {
    const entry = this.#watched.get(seq);
    if (entry?.previous?.token === token) reportLate(entry, first + chunks.length);
    if (entry === undefined || token < entry.token) return;
    if (token > entry.token) switchLease(entry, token);
    const known = entry.next - first;
    if (known >= chunks.length) return;
    const fresh = known > 0 ? chunks.slice(known) : chunks;
    const from = known > 0 ? entry.next : first;
    if (!isAttemptKnown(entry)) {
      const bytes = fresh.reduce((sum, chunk) => sum + chunk.length, 0);
      bufferMessage(entry, { first: from, chunks: fresh }, bytes);
    }
    const missed = entry.next;
    entry.next = from + fresh.length;
    for (const watcher of entry.watchers) {
      if (!acceptsNow(entry, watcher)) continue;
      if (from > missed) watcher.dataGap(entry.attempt, missed, from - 1, token);
      watcher.data(entry.attempt, from, fresh, token);
    }
    if (entry.end !== null && entry.next >= entry.end.dataCount) this.#end(seq, entry, entry.end);
  }

  progress(seq: number, token: number, numerator: number, denominator: number, message: string): void {
    const entry = this.#watched.get(seq);
    if (entry === undefined || token < entry.token) return;
    if (token > entry.token) switchLease(entry, token);
    const { reported } = entry;
    entry.reported = null;
    if (
      reported?.numerator === numerator &&
      reported.denominator === denominator &&
      reported.message === message
    )
      return;
    if (!isAttemptKnown(entry))
      bufferMessage(entry, { progress: { numerator, denominator, message } }, message.length);
    for (const watcher of entry.watchers)
      if (acceptsNow(entry, watcher)) watcher.progress(numerator, denominator, message);
  }

  /** Reports the changes of watched jobs that this node missed because it installed a snapshot. */
  resync(): void {
    for (const [seq, entry] of [...this.#watched]) {
      const job = this.#parts.core.job(seq);
      if (entry.end !== null) continue; // its end will be reported
      if (job === null) {
        this.#fail(seq, entry, deleted(this.#parts.core));
      } else if (isEnded(job)) {
        this.#end(seq, entry, job);
      } else if (job.state === 'running') {
        if (job.token !== entry.startedToken) this.job(seq, 'started');
      } else if (entry.startedToken !== 0) {
        entry.startedToken = 0;
        this.#notify(entry, 'queued', job);
      }
    }
    this.#parts.liveData.removeEnded((seq) => {
      const state = this.#parts.core.stateOf(seq);
      return state !== 'queued' && state !== 'running' && state !== 'scheduled';
    });
  }

  failAll(error: GearmeshError): void {
    for (const [seq, entry] of [...this.#watched]) this.#fail(seq, entry, error);
  }

  /**
   * Delays the end until the data of the job is complete, at most `LATE_DATA_MS`. Copies the job, because its bytes are
   * only valid in this turn.
   */
  #awaitData(seq: number, entry: Watched, job: JobView): void {
    const end = { ...job, payload: Buffer.from(job.payload), result: Buffer.from(job.result) };
    entry.end = end;
    entry.endTimer = this.#parts.clock.setTimer(LATE_DATA_MS, () => this.#end(seq, entry, end));
  }

  #notify(entry: Watched, kind: JobEventKindForWatchers, job: JobView): void {
    for (const watcher of entry.watchers) watcher.state(kind, job);
  }

  #end(seq: number, entry: Watched, job: JobView): void {
    if (this.#watched.get(seq) !== entry) return;
    this.#drop(seq, entry);
    // If this node installed a snapshot, it may have missed the start. So the attempt number is taken from the ended job.
    entry.attempt = job.attempt;
    if (job.lastToken > entry.token) switchLease(entry, job.lastToken);
    sendBuffered(entry);
    for (const watcher of entry.watchers) {
      if (entry.next < job.dataCount)
        watcher.dataGap(entry.attempt, entry.next, job.dataCount - 1, entry.token);
      this.#reportEnd(watcher, job);
    }
  }

  #reportEnd(watcher: JobWatcher, job: JobView): void {
    watcher.state('ended', job);
    if (job.foreground && job.unacknowledged === true) this.#parts.failureDelivered(job);
  }

  #fail(seq: number, entry: Watched, error: GearmeshError): void {
    this.#drop(seq, entry);
    for (const watcher of entry.watchers) watcher.failed(error);
  }

  #drop(seq: number, entry: Watched): void {
    entry.endTimer?.cancel();
    entry.endTimer = null;
    this.#watched.delete(seq);
    this.#parts.liveData.unwatch(seq);
  }
}

/** Switches to the data of a newer lease. */
function switchLease(entry: Watched, token: number): void {
  if (entry.next > 0 && !isAttemptKnown(entry))
    entry.skipped = (entry.skipped ?? new Map()).set(entry.token, entry.next);
  entry.previous =
    isAttemptKnown(entry) && entry.token !== 0 ? { token: entry.token, next: entry.next } : null;
  entry.token = token;
  entry.next = 0;
  entry.buffered = [];
  entry.bufferedBytes = 0;
}

/** Reports a gap for late chunks. Its attempt is 0, so that a client which counts by attempt does not apply it to the current lease. */
function reportLate({ previous, watchers }: Watched, end: number): void {
  const { token, next } = previous!;
  if (end <= next) return;
  previous!.next = end;
  for (const watcher of watchers) watcher.dataGap(0, next, end - 1, token);
}

/** Reports a gap for the chunks of a lease whose start this node has applied after the next lease sent data. */
function reportSkipped(entry: Watched, token: number): void {
  const count = entry.skipped?.get(token) ?? 0;
  for (const watcher of count === 0 ? [] : entry.watchers)
    if (watcher.acceptsEventsBeforeStart !== true) watcher.dataGap(entry.attempt, 0, count - 1, token);
}

/**
 * True if the watchers know the attempt that the data belongs to. If the job has ended, the data counts as that of its last
 * attempt.
 */
function isAttemptKnown(entry: Watched): boolean {
  return entry.startedToken === entry.token || entry.end !== null;
}

function acceptsNow(entry: Watched, watcher: JobWatcher): boolean {
  return watcher.acceptsEventsBeforeStart === true || isAttemptKnown(entry);
}

/** Keeps a message until the start of its attempt. Messages above the limits are dropped, and appear as a gap. */
function bufferMessage(entry: Watched, one: BufferedMessage, bytes: number): void {
  if (entry.buffered.length >= BUFFERED_MAX || entry.bufferedBytes + bytes > BUFFERED_BYTES_MAX) return;
  entry.buffered.push(one);
  entry.bufferedBytes += bytes;
}

/** Sends the buffered messages to the watchers that expect the start of the attempt first. */
function sendBuffered(entry: Watched): void {
  entry.skipped = null;
  if (isAttemptKnown(entry)) return;
  const { buffered, next, attempt, token } = entry;
  entry.buffered = [];
  entry.bufferedBytes = 0;
  for (const watcher of entry.watchers) {
    if (watcher.acceptsEventsBeforeStart === true) continue;
    let at = 0;
    for (const one of buffered) {
      if ('progress' in one) {
        watcher.progress(one.progress.numerator, one.progress.denominator, one.progress.message);
        continue;
      }
      if (one.first > at) watcher.dataGap(attempt, at, one.first - 1, token);
      watcher.data(attempt, one.first, one.chunks, token);
      at = one.first + one.chunks.length;
    }
    if (next > at) watcher.dataGap(attempt, at, next - 1, token);
  }
}

/**
 * Returns a view of the job for each failed attempt that its record still contains, as the job was after that attempt. The last
 * failure of an ended job is left out, because the end reports it.
 */
function failures(job: JobView, ended: boolean): JobView[] {
  const views: JobView[] = [];
  job.attempts.forEach(({ number, error }, i) => {
    if (error === null || number === 0) return;
    const isLast = number === job.attempt && job.attempts.slice(i + 1).every((later) => later.number === 0);
    if (isLast && ended) return;
    // The record does not contain the states between earlier attempts. They are reported as queued.
    const past = isLast ? {} : { attempt: number, state: 'queued' as const };
    views.push({ ...job, ...past, attempts: job.attempts.slice(0, i + 1), error });
  });
  return views;
}

function isEnded(job: JobView): boolean {
  return (
    job.state === 'succeeded' ||
    job.state === 'failed' ||
    job.state === 'cancelled' ||
    job.state === 'expired'
  );
}

function deleted(core: Core): GearmeshError {
  return new GearmeshError('NOT_FOUND', {
    message: `the job was deleted${evictionHint(missingJob('', core))}`,
  });
}
