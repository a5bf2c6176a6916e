import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import type { FeedPosition } from '../../../src/cluster/state/interface.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { JobState, Outcome } from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import {
  checkFeed,
  checkHandlers,
  checkPeriods,
  endsFor,
  type FeedReading,
} from '../../checker/journal/ends.js';
import type { SimNode } from '../cluster.js';
import { type EndScribe, HANDLED } from '../journal/end-scribe.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { RELATED } from './relation-worker.js';
import { NAMESPACE, SpecSource } from './specs.js';

const USER = 'operator';
const { namespace, handler } = HANDLED;
const RETRY = {
  maxAttempts: 2,
  initialBackoffMs: 1,
  maxBackoffMs: 1,
  multiplierPermille: 1_000,
  jitterPermille: 0,
};
const LATEST = { consistency: 'linearizable', minRevision: 0 } as const;

/** Lets jobs with a handler of failures fail, drops a function again and again, and reads the feeds of three namespaces. */
export class FeedUser {
  readonly #context: WorkloadContext;
  readonly #scribe: EndScribe;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  readonly #lists: { untilWall: number; index: number }[] = [];
  readonly #readings: FeedReading[] = [
    { namespace, function: '', state: '', pages: [] },
    { namespace, function: 'passing', state: 'expired', pages: [] },
    { namespace: NAMESPACE, function: '', state: 'failed', pages: [] },
    { namespace: RELATED.namespace, function: '', state: '', pages: [] },
  ];

  constructor(context: WorkloadContext, scribe: EndScribe) {
    this.#context = context;
    this.#scribe = scribe;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  get endsRead(): number {
    return this.#readings.flatMap(({ pages }) => pages.flatMap(({ ends }) => ends)).length;
  }

  get failuresHandled(): number {
    return endsFor(this.#scribe.entries, { namespace, function: handler, state: '' }).length;
  }

  check(): { readonly rule: string; readonly text: string }[] {
    const { entries } = this.#scribe;
    return [
      ...this.#readings.flatMap((reading) => checkFeed(entries, reading)),
      ...checkPeriods(entries, this.#lists),
      ...checkHandlers(entries, namespace, handler),
    ];
  }

  async run(): Promise<void> {
    const context = this.#context;
    const setUp: ((node: NodeApi, call: CallOptions) => Promise<unknown>)[] = [
      (node, call) =>
        node.change(
          'setQueueDefaults',
          { namespace, fn: 'by-default', defaults: { onFailure: handler }, clear: [] },
          call,
        ),
      (node, call) =>
        node.change(
          'setQueueDefaults',
          { namespace, fn: handler, defaults: { onFailure: 'by-default', maxAttempts: 1 }, clear: [] },
          call,
        ),
      (node, call) => node.change('setQueueLimits', { namespace, fn: handler, jobsMax: [1, 1, 1] }, call),
    ];
    for (const change of setUp)
      do {
        await context.world.sleep(this.#random.between(1, 500));
        if (context.phase !== 'active') return;
      } while (!context.hasLevel(SINCE.endFeed) || (await this.#call(change)) === null);
    context.runInBackground(USER, this.#submit());
    for (const reading of this.#readings) context.runInBackground(USER, this.#read(reading));
    const functions = ['by-default', 'by-worker', handler].map((name) => ({
      name,
      concurrency: 0,
      runTimeoutMs: 0,
      ...(name === 'by-worker' && { policy: { onFailure: handler } }),
    }));
    const poll = {
      namespace,
      worker: namespace,
      functions,
      maxJobs: 4,
      bytesMax: 1 << 20,
      waitMs: 300,
      durationMs: 1_000,
    };
    for (let number = 0; !this.#hasEnded; number++) {
      await context.world.sleep(this.#random.between(5, 400));
      const leases = await this.#call((node, call) =>
        node.leaseJobs({ ...poll, requestId: `handled.${number}` }, call),
      );
      for (const lease of leases ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
    }
  }

  get #hasEnded(): boolean {
    return this.#context.phase === 'ended';
  }

  async #submit(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    for (;;) {
      await context.world.sleep(random.between(1, 1_500));
      if (context.phase !== 'active') return;
      const specs = ['by-default', 'by-worker', 'passing'].map((fn) => ({
        ...this.#specs.template(),
        function: fn,
        payload: NO_BYTES,
        retry: RETRY,
        runTimeoutMs: 0,
        retentionMs: random.pick([0, 500, 3_600_000]),
        startDeadlineWall: fn === 'passing' ? 1 : 0,
      }));
      await this.#call((node, call) => node.submit(namespace, specs, { ...call, allOrNothing: false }));
      if (random.chance(200))
        await this.#call((node, call) => node.change('dropQueue', { namespace, fn: 'passing' }, call));
      await this.#call(async (node, call, machine) => {
        const untilWall = node.wallMs();
        const query = {
          namespace,
          function: '',
          states: [],
          uniqueKey: '',
          untilWall,
          pageSize: 1,
          after: 0,
          budget: 1,
        };
        await node.listJobs(query, { ...LATEST, ...call });
        const index = machine.node?.booted?.core.appliedIndex;
        if (index !== undefined) this.#lists.push({ untilWall, index });
      });
    }
  }

  /** Lets some leases expire, and retries some failures by hand. */
  async #work({ token, job: { id } }: Assignment): Promise<void> {
    const random = this.#random;
    const isActive = this.#context.phase === 'active';
    if (isActive && random.chance(200)) return;
    const base = { seq: 0, token, dataCount: 0 };
    const error = { code: 'BROKEN', message: 'it is "broken"', details: NO_BYTES };
    const outcome: Outcome =
      isActive && random.chance(600)
        ? { ...base, kind: 'fail', error, retryable: random.chance(500), retryAfterMs: 0 }
        : { ...base, kind: 'complete', result: NO_BYTES, resultBlob: null, resultContentType: '' };
    await this.#call((node, call) => node.settle(namespace, id, outcome, call));
    if (isActive && random.chance(200))
      await this.#call((node, call) => node.change('retryJob', { namespace, id }, call));
  }

  async #read(reading: FeedReading): Promise<void> {
    const random = this.#random;
    const states = reading.state === '' ? [] : [reading.state as JobState];
    let after: FeedPosition = { order: 0, ends: 0 };
    while (!this.#hasEnded) {
      await this.#context.world.sleep(random.pick([50, 500, 5_000]));
      const query = {
        ...reading,
        states,
        after,
        pageSize: random.pick([3, 1_000]),
        budget: 100,
      };
      const seen = await this.#call(async (node, call, machine) => {
        const page = await node.listEnds(query, { ...call, waitMs: random.pick([0, 1_000]) });
        const core = machine.node!.booted!.core;
        const isStored = ({ id, wall }: { id: string; wall: number }): boolean =>
          core.findJob(reading.namespace, id)?.finishedWall === wall;
        const all = page.present !== null && random.chance(100) ? endsFor(this.#scribe.entries, reading) : [];
        const stored = all.flatMap((end, at) => (end.index <= core.appliedIndex && isStored(end) ? at : []));
        return { page, index: core.appliedIndex, stored };
      });
      if (seen === null) continue;
      const { ends, missed, present, start } = seen.page;
      reading.pages.push({
        ...seen,
        ends: ends.map(({ job: { id, finishedWall } }) => ({ id, finishedWall })),
        missed,
        isLast: present !== null,
      });
      after = present ?? ends.at(-1)?.position ?? start;
    }
  }

  /** Returns null unless the call has succeeded. */
  async #call<T>(
    work: (node: NodeApi, call: CallOptions, machine: SimNode) => Promise<T>,
  ): Promise<T | null> {
    const context = this.#context;
    const machine = context.isOutage ? null : context.pickNode(this.#random);
    const reply =
      machine && (await context.call(USER, machine, (node, call) => work(node, call, machine), ignoreReply));
    return reply?.value ?? null;
  }
}
