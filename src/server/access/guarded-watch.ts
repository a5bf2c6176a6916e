import type { Scope } from '../../cluster/node/contract/access.js';
import type {
  JobEventKindForWatchers,
  JobWatcher,
  ReadOptions,
  Watch,
} from '../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import type { JobView } from '../../cluster/state/types.js';
import type { Activity } from './activities.js';
import type { Guard } from './guard.js';
import { offerBlobs, readable } from './guarded-jobs.js';
import { errorOf, jobNotFound, type Refusal } from './refusals.js';

export function watchJob(
  guard: Guard,
  namespace: string,
  id: string,
  watcher: JobWatcher,
  read: ReadOptions,
): Promise<Watch> {
  try {
    const watch = new GuardedWatch(guard, namespace, watcher);
    const admitted = guard.admit('readJobs', read);
    return admitted === undefined ? watch.open(id, read) : admitted.then(() => watch.open(id, read));
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Passes the events of a job on while the caller may read the job. The first event reveals the function of the job. */
class GuardedWatch implements JobWatcher, Watch, Activity, Scope {
  readonly acceptsEventsBeforeStart: boolean | undefined;
  readonly namespace: string;
  fn = '';
  readonly #guard: Guard;
  readonly #watcher: JobWatcher;
  #inner: Watch | null = null;
  #state: 'opening' | 'open' | 'closed' = 'opening';
  /** The error for a job that the caller may not read. The watcher then gets no event, as for a missing job. */
  #rejection: unknown = null;

  constructor(guard: Guard, namespace: string, watcher: JobWatcher) {
    this.#guard = guard;
    this.namespace = namespace;
    this.#watcher = watcher;
    this.acceptsEventsBeforeStart = watcher.acceptsEventsBeforeStart;
  }

  async open(id: string, read: ReadOptions): Promise<Watch> {
    const { judge, node } = this.#guard;
    try {
      this.#inner = await node.watchJob(this.namespace, id, this, read);
    } catch (error) {
      this.close();
      judge.enforceAgain(judge.check('readJobs'));
      throw error;
    }
    if (this.#state === 'closed') this.close();
    if (this.#rejection !== null) throw this.#rejection;
    return this;
  }

  close(): void {
    this.#state = 'closed';
    this.#guard.activities.delete(this);
    this.#inner?.close();
    this.#inner = null;
  }

  recheck(): void {
    const refusal = this.#check();
    if (this.#guard.activities.isWithdrawn(refusal)) this.#refuse(refusal);
  }

  state(kind: JobEventKindForWatchers, job: JobView): void {
    if (this.#state === 'opening') this.#begin(job);
    if (!this.#passes()) return;
    if (kind === 'ended') this.#guard.activities.delete(this);
    this.#watcher.state(kind, offerBlobs(this.#guard, job));
  }

  progress(numerator: number, denominator: number, message: string): void {
    if (this.#passes()) this.#watcher.progress(numerator, denominator, message);
  }

  data(attempt: number, first: number, chunks: readonly Uint8Array[], token: number): void {
    if (this.#passes()) this.#watcher.data(attempt, first, chunks, token);
  }

  dataGap(attempt: number, from: number, to: number, token: number): void {
    if (this.#passes()) this.#watcher.dataGap(attempt, from, to, token);
  }

  failed(error: GearmeshError): void {
    if (this.#state === 'open') this.recheck();
    if (this.#state !== 'closed') this.#fail(error);
  }

  #begin(job: JobView): void {
    const guard = this.#guard;
    this.fn = job.function;
    try {
      if (this.#check() !== null)
        readable(guard, 'readJobs', job, jobNotFound(guard.judge.parts.source, job.id));
      this.#state = 'open';
      guard.activities.add(this);
    } catch (error) {
      this.#rejection = error;
      if (this.#inner === null) this.close();
      else this.#fail(error as GearmeshError);
    }
  }

  #check(): Refusal | null {
    return this.#guard.judge.check('readJobs', this);
  }

  /** True if an event may be passed on. A revocation in the same log entry has not caused a recheck yet. */
  #passes(): boolean {
    if (this.#state === 'closed') return false;
    const refusal = this.#guard.judge.mode === 'enforce' ? this.#check() : null;
    if (refusal !== null) this.#refuse(refusal);
    return refusal === null;
  }

  #refuse(refusal: Refusal): void {
    this.#guard.judge.record(refusal);
    this.#fail(errorOf(refusal));
  }

  #fail(error: GearmeshError): void {
    this.close();
    this.#watcher.failed(error);
  }
}
