import type { Core } from '../../../src/cluster/state/interface.js';
import { type Effects, type JobEventKind, NO_FLOW } from '../../../src/cluster/state/types.js';
import type {
  FlowEvent,
  JobStep,
  JournalEntry,
  KeyPause,
  KeySettings,
  QueueSettings,
} from '../../checker/journal/journal.js';
import { describeSettings } from '../../checker/journal/settings.js';
import { QUICK_FUNCTIONS } from '../workload/context.js';
import { MANAGED_KEYS, PAUSED_KEY, workerPauseMs } from '../workload/keys.js';
import { MOVING } from '../workload/move-user.js';
import { ORDERING } from '../workload/order-user.js';
import { LIMITED_FUNCTIONS, NAMESPACE } from '../workload/specs.js';
import type { Scribe } from './journal.js';

interface KnownJob {
  fields: Omit<JobStep, 'type'>;
  /** True while the job waits for its time or its backoff. */
  readonly isOfOrderUser: boolean;
  isScheduled: boolean;
  lastStep?: JobStep['type'];
  /** 0 without a lease. */
  token: number;
  /** True from a start, after which a job can return to its place, until the job waits again or ends. */
  mayReturn?: boolean;
  /** The pause of the outcome that is being applied, if a worker has reported it. */
  pause?: KeyPause | undefined;
}

/** Records the steps of all jobs, and the changes of limits and pauses. */
export class FlowScribe implements Scribe<FlowEvent> {
  readonly entries: JournalEntry<FlowEvent>[] = [];
  /** By seq. */
  readonly #jobs = new Map<number, KnownJob>();
  /** Seqs of the live jobs that a move can take, ascending. */
  readonly #movable = new Set<number>();
  /** By token. */
  readonly #leases = new Map<number, KnownJob>();
  /** Last recorded settings of each function and key, as text. */
  readonly #settings = new Map<string, string>();
  /** Last recorded end of the pause of `PAUSED_KEY` in each function, elapsed milliseconds. */
  readonly #pauses = new Map<string, number>();
  #events: FlowEvent[] = [];
  /** Seq in the last answer to a command. An update changes its job after its answer, and has no effect that shows this. */
  #answered = 0;

  listen(core: Core, events: FlowEvent[]): Partial<Effects> {
    this.#events = events;
    if (this.entries.length === 0) this.#readSettings(core);
    return {
      job: (seq, kind) => {
        this.#readUpdate(core);
        this.#changed(core, seq, kind);
      },
      assigned: (_session, _epoch, seq, token) => {
        this.#readUpdate(core);
        this.#readMoves(core);
        const job = this.#jobs.get(seq)!;
        // A job that becomes due can be assigned without the event `queued`.
        if (job.isScheduled) this.#queue(job);
        job.token = token;
        job.mayReturn = false;
        job.pause = undefined;
        this.#leases.set(token, job);
        this.#step('leased', job);
      },
      leaseLost: (_session, _epoch, _seq, token) => this.#release(token),
      outcome: (_position, token, refusal) => {
        const job = this.#leases.get(token);
        if (refusal !== null || job === undefined) return;
        this.#release(token);
        const { function: fn, key } = job.fields;
        const pauseMs = workerPauseMs(key, token);
        if (pauseMs === 0) return;
        job.pause = {
          type: 'pause',
          function: fn,
          key,
          until: core.elapsedUs / 1_000 + pauseMs,
          by: 'unknown',
        };
        events.push(job.pause);
      },
      submitted: (_position, disposition, seq) => {
        if (disposition !== 'replaced') return;
        this.#readUpdate(core);
        this.#answered = seq;
        this.#readUpdate(core);
      },
      command: (_position, { seq }) => {
        this.#readUpdate(core);
        this.#readMoves(core);
        this.#answered = seq;
        this.#readSettings(core);
      },
    };
  }

  finish(core: Core): void {
    this.#readUpdate(core);
  }

  /** Records a new priority or a later time of the job in the last answer. */
  #readUpdate(core: Core): void {
    const job = this.#jobs.get(this.#answered);
    const now = job?.token === 0 ? core.assignedJob(this.#answered) : null;
    this.#answered = 0;
    if (job === undefined || now === null) return;
    const isScheduled = now.state === 'scheduled';
    const hasMoved = !job.isScheduled && (isScheduled || now.priority !== job.fields.priority);
    job.fields = { ...job.fields, priority: now.priority };
    if (!hasMoved) return;
    this.#step('withdrawn', job);
    if (isScheduled) job.isScheduled = true;
    else this.#queue(job);
  }

  /** Records the jobs that have another function. A move has no effect that shows this. */
  #readMoves(core: Core): void {
    for (const seq of this.#movable) {
      const job = this.#jobs.get(seq)!;
      const fn = core.assignedJob(seq)?.function ?? job.fields.function;
      if (fn === job.fields.function) continue;
      if (!job.isScheduled) this.#step('withdrawn', job);
      job.fields = { ...job.fields, function: fn };
      if (!job.isScheduled) this.#queue(job);
    }
  }

  #changed(core: Core, seq: number, kind: JobEventKind): void {
    if (kind === 'accepted') {
      const { id, namespace, function: fn, key = '', priority } = core.assignedJob(seq)!;
      if (namespace === MOVING) this.#movable.add(seq);
      const fields = { job: id, function: fn, key, priority };
      this.#jobs.set(seq, { fields, isScheduled: false, token: 0, isOfOrderUser: namespace === ORDERING });
    }
    const job = this.#jobs.get(seq)!;
    // Nodes also release jobs themselves, without a pause. Only a result or an error is certainly from a worker.
    if (job.pause !== undefined && (kind === 'attempt-failed' || core.stateOf(seq) === 'succeeded'))
      this.#events.push({ ...job.pause, by: 'worker' });
    job.pause = undefined;
    switch (kind) {
      case 'accepted':
      case 'attempt-failed':
      case 'queued':
        // The repair of a predecessor takes a job out of its queue.
        if ((job.lastStep === 'queued' || job.lastStep === 'returned') && core.stateOf(seq) === 'scheduled')
          this.#step('withdrawn', job);
        if (core.stateOf(seq) === 'scheduled') job.isScheduled = true;
        else if (job.mayReturn && core.assignedJob(seq)!.startedWall === 0) this.#step('returned', job);
        else if (job.token === 0) this.#queue(job);
        job.mayReturn &&= job.token !== 0;
        return;
      case 'started':
        job.mayReturn = true;
        this.#step('started', job);
        return;
      case 'ended':
      case 'deleted':
        this.#movable.delete(seq);
        job.mayReturn = false;
        this.#release(job.token);
        this.#step(kind === 'ended' && core.stateOf(seq) === 'failed' ? 'failed' : 'ended', job);
    }
  }

  #queue(job: KnownJob): void {
    job.isScheduled = false;
    this.#step('queued', job);
  }

  #release(token: number): void {
    const job = this.#leases.get(token);
    if (job === undefined) return;
    this.#leases.delete(token);
    job.token = 0;
    this.#step('released', job);
  }

  #step(type: JobStep['type'], job: KnownJob): void {
    job.lastStep = type;
    // The model does not follow a lock to another function. `OrderUser` checks these jobs itself.
    if (!job.isOfOrderUser) this.#events.push({ type, ...job.fields });
  }

  /** Records what a command has changed. `checkSettings` compares these changes with the requests. */
  #readSettings(core: Core): void {
    for (const fn of [...LIMITED_FUNCTIONS, ...QUICK_FUNCTIONS]) {
      const { all, perKey, ordered, stopAfterFailure } = core.queue(NAMESPACE, fn)?.flow ?? NO_FLOW;
      this.#noteSettings(fn, { type: 'queue', function: fn, all, perKey, ordered, stopAfterFailure });
    }
    for (const fn of LIMITED_FUNCTIONS) {
      for (const key of MANAGED_KEYS) {
        const { limit, weight, pausedUntilWall } = core.key(NAMESPACE, fn, key);
        this.#noteSettings(`${fn}/${key}`, { type: 'key', function: fn, key, limit, weight });
        if (key === PAUSED_KEY) this.#notePause(core, fn, Math.max(0, pausedUntilWall - core.wall));
      }
    }
  }

  #noteSettings(subject: string, settings: QueueSettings | KeySettings): void {
    const text = describeSettings(settings);
    if (this.#settings.get(subject) === text) return;
    this.#settings.set(subject, text);
    this.#events.push(settings);
  }

  #notePause(core: Core, fn: string, leftMs: number): void {
    const now = core.elapsedUs / 1_000;
    const expectedMs = Math.max(0, (this.#pauses.get(fn) ?? 0) - now);
    // The view rounds to whole milliseconds.
    if (Math.abs(leftMs - expectedMs) <= 1) return;
    this.#pauses.set(fn, now + leftMs);
    this.#events.push({ type: 'pause', function: fn, key: PAUSED_KEY, until: now + leftMs, by: 'operator' });
  }
}
