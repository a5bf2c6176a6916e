import type { Core } from '../../../src/cluster/state/interface.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { Effects, SessionView } from '../../../src/cluster/state/types.js';
import { NAMESPACE } from '../workload/specs.js';
import type { Scribe } from './journal.js';

export interface WorkerReports {
  reached(state: 'leasesBesideDrains' | 'retriesElsewhere' | 'leasesBesideRests'): void;
  violated(rule: 'drain' | 'rest' | 'retry-elsewhere', text: string): void;
}

/**
 * Checks that a drained or resting worker gets no lease, that a rest leaves no function without a worker, and that a retry returns to a
 * worker that has failed it only if no other has room. A last attempt must also have waited for a busy one.
 */
export class WorkerScribe implements Scribe<never> {
  readonly entries = [];
  /** Seqs of the jobs in a backoff. */
  readonly #inBackoff = new Set<number>();

  constructor(readonly reports: WorkerReports) {}

  listen(core: Core): Partial<Effects> {
    this.entries.length = 0;
    // Timers fire before the batches of an entry. A command can end a backoff without any wait.
    let areTimersFiring = true;
    let resting = new Set(core.sessions(NAMESPACE).flatMap(({ id, isResting }) => (isResting ? id : [])));
    return {
      outcome: () => {
        resting = this.#checkRests(core, resting);
      },
      batchStart: () => {
        areTimersFiring = false;
        return true;
      },
      job: (seq, kind) => {
        if (kind === 'attempt-failed' && core.stateOf(seq) === 'scheduled') this.#inBackoff.add(seq);
        else this.#inBackoff.delete(seq);
      },
      assigned: (id, _epoch, seq) => {
        if (core.level < SINCE.retryElsewhere) return;
        const session = core.session(id)!;
        const sessions = core.sessions(session.namespace);
        if (isDrained(core, session))
          this.reports.violated('drain', `the drained worker ${session.name} got ${core.idOf(seq)}`);
        if (sessions.some((other) => isDrained(core, other))) this.reports.reached('leasesBesideDrains');
        if (session.isResting)
          this.reports.violated('rest', `${session.name} got ${core.idOf(seq)} during its rest`);
        if (sessions.some((other) => other.isResting)) this.reports.reached('leasesBesideRests');
        this.#checkRetry(core, session, sessions, seq, this.#inBackoff.delete(seq) && areTimersFiring);
      },
    };
  }

  /** Returns the ids of the sessions that rest. `before`: the previous result. */
  #checkRests(core: Core, before: ReadonlySet<number>): Set<number> {
    const sessions = core.sessions(NAMESPACE);
    const working = sessions.filter(
      (one) => one.state === 'attached' && !one.isResting && !isDrained(core, one),
    );
    const served = new Set(working.flatMap(({ functions }) => functions.map(({ name }) => name)));
    const resting = sessions.filter(({ isResting }) => isResting);
    for (const { id, name, functions } of resting)
      if (!before.has(id) && functions.some((fn) => !served.has(fn.name)))
        this.reports.violated('rest', `${name} rests, although no other worker has all its functions`);
    return new Set(resting.map(({ id }) => id));
  }

  #checkRetry(
    core: Core,
    session: SessionView,
    sessions: readonly SessionView[],
    seq: number,
    hasBackoffEnded: boolean,
  ): void {
    const { id, namespace, function: fn, attempts, earlierAttempts = [], retry } = core.job(seq, false)!;
    const failed = new Set(
      [...earlierAttempts, ...attempts].flatMap(({ worker, error }) => (error ? worker : [])),
    );
    if (failed.size === 0) return;
    const needsSteps = core.queue(namespace, fn)!.jobsWithSteps !== undefined;
    const offers = ({ functions }: SessionView): boolean =>
      functions.some(
        ({ name, concurrency, steps }) => name === fn && concurrency === 0 && (steps || !needsSteps),
      );
    const last = attempts.findLast(({ error }) => error);
    const mustWait =
      hasBackoffEnded &&
      last !== undefined &&
      failed.has(session.name) &&
      last.number + 1 >= retry.maxAttempts &&
      core.wall - last.endedWall < retry.maxBackoffMs;
    const busy = sessions.find(
      (one) =>
        one.held > 0 &&
        one.state === 'attached' &&
        offers(one) &&
        !failed.has(one.name) &&
        !isDrained(core, one),
    );
    if (mustWait && busy !== undefined)
      this.reports.violated(
        'retry-elsewhere',
        `${id} returned to ${session.name} for its last attempt, and did not wait for ${busy.name}`,
      );
    const other = sessions.find(
      (one) => one.credit > 0 && offers(one) && failed.has(one.name) !== failed.has(session.name),
    );
    if (other === undefined) return;
    if (failed.has(other.name)) this.reports.reached('retriesElsewhere');
    else
      this.reports.violated(
        'retry-elsewhere',
        `${id} returned to ${session.name}, which had failed it, although ${other.name} had room`,
      );
  }
}

/** Looks up the name and the host as drains of their own, so that the matching of the product is not used. */
function isDrained(core: Core, { namespace, name, host }: SessionView): boolean {
  return [name, host].some((one) => core.inspector.drainOf({ namespace, name: one, host: one }) !== null);
}
