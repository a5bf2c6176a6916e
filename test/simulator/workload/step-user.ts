import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import {
  ENDLESS_RETRY,
  type EntryView,
  type JobSpec,
  type Outcome,
} from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';

/** Namespace of the load `steps`. The history and the other users do not see it. */
export const DURABLE = 'durable';
const namespace = DURABLE;
const USER = 'operator';
/** Signals come within this time, so that they race against the suspension and the timeout of `race`. */
const RACE_MS = 400;
/** The steps of each job. `sure` outlasts the run, so the job ends only if its signal wakes it. */
const HANDLER = [
  { kind: 'run', name: 'first', durationMs: 0 },
  { kind: 'wait', name: 'race', durationMs: RACE_MS / 2 },
  { kind: 'wait', name: 'sure', durationMs: 30 * 86_400_000 },
  { kind: 'call', name: 'child', durationMs: 0 },
  { kind: 'run', name: 'last', durationMs: 0 },
] as const;

/** Half of the jobs leave out the last step. */
const stopsAtChild = (id: string): boolean => id.at(-1)! < 'G';

/** Submits, runs and signals jobs with durable steps. Checks that each step ends once, in the same way for all who see it. */
export class StepUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** By `JOB/STEP`: the value of a run, or the signal that has ended a wait. */
  readonly #ends = new Map<string, string>();
  readonly #signalled = new Set<string>();
  /** Signals that were acknowledged. */
  readonly #stored = new Set<string>();
  /** Each child fails at most once. */
  readonly #failed = new Set<string>();

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    for (let number = 1; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 200));
      if (context.isOutage) continue;
      if (context.phase === 'active' && number % 6 === 0) await this.#submit({ function: 'order' });
      const hasSteps = number % 5 !== 0;
      const functions = ['order', 'child'].map((name) => ({
        name,
        concurrency: 0,
        runTimeoutMs: 0,
        ...(hasSteps && { steps: hasSteps }),
      }));
      const poll = {
        namespace,
        worker: namespace,
        functions,
        maxJobs: 8,
        bytesMax: 1 << 20,
        waitMs: 300,
        durationMs: 2_000,
      };
      const reply = await this.#call((node, call) =>
        node.leaseJobs({ ...poll, requestId: `durable.${number}` }, call),
      );
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease, hasSteps));
      }
    }
  }

  async #work(lease: Assignment, hasSteps: boolean): Promise<void> {
    const { token, job } = lease;
    const base = { seq: 0, token };
    let outcome: Outcome = {
      ...base,
      kind: 'complete',
      result: NO_BYTES,
      resultBlob: null,
      resultContentType: '',
      dataCount: 0,
    };
    if (!hasSteps) {
      this.#check(
        !job.journal?.some(({ kind }) => kind !== 'signal'),
        `a worker without steps got ${job.id}`,
      );
      outcome = { ...base, kind: 'release', reason: '' };
    } else if (job.function === 'child' && !this.#failed.has(job.id) && this.#random.chance(400)) {
      this.#failed.add(job.id);
      const error = { code: 'BROKEN', message: '', details: NO_BYTES };
      outcome = { ...base, kind: 'fail', error, retryable: false, retryAfterMs: 0, dataCount: 0 };
    } else if (job.function === 'order') {
      const steps = await this.#replay(lease);
      if (steps === null) return;
      if (steps.length > 0) outcome = { ...base, kind: 'suspend', steps };
      await this.#context.world.sleep(this.#random.pick([0, RACE_MS / 4]));
    }
    const reply = await this.#call((node, call) => node.settle(namespace, job.id, outcome, call));
    if (reply?.value?.error === null && job.function === 'order' && outcome.kind === 'complete')
      await this.#retryChild(job.id);
  }

  /** A bulk retry must not run the failed child of a job that has taken a further step. */
  async #retryChild(id: string): Promise<void> {
    const filter = {
      namespace,
      function: '',
      states: ['failed' as const],
      uniqueKey: '',
      groupId: `${id}/child`,
    };
    const request = { action: 'retry' as const, filter, reason: '', graceMs: 0, dryRun: false };
    if (this.#context.phase !== 'active') return;
    const reply = await this.#call((node, call) =>
      node.changeJobs({ ...request, asOf: null, position: null }, call),
    );
    if (reply?.value && !stopsAtChild(id))
      this.#check(reply.value.changed === 0, `the child of ${id} was retried after a further step`);
  }

  /** Returns the step that waits, if there is one. Null: the worker has died. */
  async #replay({ token, job }: Assignment): Promise<string[] | null> {
    const context = this.#context;
    for (const planned of HANDLER) {
      const { kind, name } = planned;
      const key = `${job.id}/${name}`;
      if (kind === 'wait' && !this.#signalled.has(key))
        context.runInBackground(USER, this.#signal(job.id, name));
      if (context.phase === 'active' && this.#random.chance(30)) return null;
      let entry: EntryView | null | undefined = job.journal?.find(
        (one) => one.kind === kind && one.name === name,
      );
      if (entry === undefined) {
        const step = {
          ...planned,
          value: Buffer.from(kind === 'run' ? `${token}` : ''),
          signals: null,
          error: null,
        };
        const hadSignal = this.#stored.has(key);
        const reply = await this.#call((node, call) => node.change('recordStep', { token, step }, call));
        if (!reply?.value) return null;
        entry = reply.value.entry;
        if (kind === 'run' || hadSignal) this.#ended(key, kind === 'run' ? `${token}` : name);
      }
      if (entry === null) continue;
      if (entry.state === 'open') await this.#fill(entry.groupId);
      if (entry.state !== 'ended') return [name];
      if (kind === 'call' && stopsAtChild(job.id)) break;
      if (kind === 'call') continue;
      this.#ended(key, kind === 'run' ? Buffer.from(entry.value).toString() : entry.signal);
    }
    return [];
  }

  async #signal(id: string, name: string): Promise<void> {
    const key = `${id}/${name}`;
    this.#signalled.add(key);
    const request = { namespace, id, fn: '', uniqueKey: '', name, value: NO_BYTES };
    while (this.#context.phase !== 'ended') {
      await this.#context.world.sleep(this.#random.between(0, RACE_MS));
      const reply = await this.#call((node, call) => node.change('signalJob', request, call));
      if (reply?.value) this.#stored.add(key);
      if (reply?.value?.step) this.#ended(key, name);
      if (reply?.value || reply?.error === 'WRONG_STATE' || this.#ends.has(`${id}/last`)) return;
    }
  }

  async #fill(groupId: string): Promise<void> {
    await this.#submit({
      function: 'child',
      relations: { groupId, after: [], unique: null, readable: null, writable: null },
    });
    await this.#call((node, call) =>
      node.change('closeGroup', { namespace, id: groupId, reach: null }, call),
    );
  }

  async #submit(fields: Partial<JobSpec>): Promise<void> {
    const spec = { ...this.#specs.template(), retry: ENDLESS_RETRY, runTimeoutMs: 0, ...fields };
    await this.#call((node, call) => node.submit(namespace, [spec], { ...call, allOrNothing: false }));
  }

  #ended(key: string, end: string): void {
    const before = this.#ends.get(key) ?? end;
    this.#check(before === end, `the step ${key} has ended with "${before}" and with "${end}"`);
    this.#ends.set(key, end);
  }

  #check(isTrue: boolean, violation: string): void {
    if (!isTrue) this.#context.violations.push(violation);
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
