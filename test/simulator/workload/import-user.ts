import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { NodeApi } from '../../../src/cluster/node/index.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';

const USER = 'operator';
const namespace = 'importing';
const fn = 'line';
const LINES = 10;
const DAY_MS = 86_400_000;

/**
 * Imports one list in each round. It sends parts of the list from random positions, while the queue has a limit and the application
 * holds the unique key of a line. Checks that the jobs of a list are always its first lines, each once, and at least the confirmed ones.
 */
export class ImportUser {
  /** Number of the imports that were finished and checked. */
  checked = 0;
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    for (let round = 0; context.phase === 'active'; round++) {
      await context.world.sleep(this.#random.between(1, 1_000));
      if (context.hasLevel(SINCE.importTurns)) await this.#import(`list-${round}`);
    }
  }

  async #import(importId: string): Promise<void> {
    const [context, random] = [this.#context, this.#random];
    const held = `${importId}.${random.below(LINES)}`;
    const rival = { ...this.#specs.template(), function: fn, uniqueKey: held };
    await this.#call((node, call) => node.submit(namespace, [rival], { ...call, allOrNothing: false }));
    let confirmed = 0;
    while (confirmed < LINES && context.phase === 'active') {
      const from = random.chance(600) ? confirmed : random.below(LINES);
      const specs = Array.from({ length: random.between(1, LINES - from) }, (_, at) => ({
        ...this.#specs.template(),
        function: fn,
        payload: Buffer.from(`${from + at}`),
        uniqueKey: `${importId}.${from + at}`,
        metadata: [['list', importId] as const],
        turn: { importId, position: from + at, rememberMs: DAY_MS },
      }));
      const results = await this.#call((node, call) =>
        node.submit(namespace, specs, { ...call, allOrNothing: false }),
      );
      for (const [at, { error }] of results?.entries() ?? [])
        confirmed = Math.max(confirmed, error === null ? from + at + 1 : Number(error.metadata.next ?? 0));
      await this.#check(importId, confirmed);
      // The end of a job frees its unique key and its room, so only the import itself prevents a second job.
      if (random.chance(400)) await this.#cancelAll();
      const most = random.pick([0, 2, 5]);
      await this.#call((node, call) =>
        node.change('setQueueLimits', { namespace, fn, jobsMax: [most, most, most] }, call),
      );
      await context.world.sleep(random.between(1, 300));
    }
  }

  #cancelAll(): Promise<unknown> {
    const filter = { namespace, function: fn, states: ['queued' as const], uniqueKey: '' };
    const request = { action: 'cancel' as const, filter, reason: '', graceMs: 0, dryRun: false, asOf: null };
    return this.#call((node, call) => node.changeJobs({ ...request, position: null }, call));
  }

  async #check(importId: string, confirmed: number): Promise<void> {
    const filter = {
      namespace,
      function: fn,
      states: [],
      uniqueKey: '',
      metadata: [['list', importId] as const],
    };
    const lines = await this.#call(async (node, call) => {
      const query = { ...filter, pageSize: 1_000, after: 0, budget: 1e9 };
      const page = await node.listJobs(query, { ...call, consistency: 'linearizable', minRevision: 0 });
      // An evicted job, or one beyond the page, would look like a missing line.
      return page.next !== 0 || page.evictedWall ? null : page.jobs.map(({ uniqueKey }) => uniqueKey);
    });
    if (lines === null) return;
    if (lines.length < confirmed || lines.some((line, at) => line !== `${importId}.${at}`))
      this.#context.violations.push(
        `${confirmed} lines of an import were confirmed, and it has the jobs ${lines}`,
      );
    if (confirmed === LINES) this.checked++;
  }

  /** Returns null unless the call has succeeded. */
  async #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>): Promise<T | null> {
    return (await this.#context.callAnyNode(USER, this.#random, work, ignoreReply))?.value ?? null;
  }
}
