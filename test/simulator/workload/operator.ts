import type { CallOptions, NodeApi } from '../../../src/cluster/node/index.js';
import type { JobState, Settings } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type Reply, type WorkloadContext } from './context.js';
import { FUNCTIONS, NAMESPACE, PURGED_FUNCTION } from './specs.js';

/** Longest wait before the operator restores changed settings, in milliseconds. */
const CHANGE_MS = 2_000;
const RETRY_MS = 200;
/** Time between two checks for changes that took effect late, in milliseconds. */
const CHECK_MS = 1_000;
/** The function whose queue the operator limits. */
const LIMITED = FUNCTIONS.at(-1)!;
const ENDED: readonly JobState[] = ['succeeded', 'failed', 'cancelled', 'expired'];
const WAITING: readonly JobState[] = ['scheduled', 'queued'];
const READ = { consistency: 'linearizable', minRevision: 0 } as const;

type Work = (node: NodeApi, call: CallOptions) => Promise<unknown>;

/** A purge without a reply. */
interface Purge {
  readonly node: string;
  readonly begin: number;
  readonly states: readonly JobState[];
  /** Ids of the jobs for which the purge is already recorded. */
  readonly recorded: ReadonlySet<string>;
}

/** An operator that lists, pauses, limits and purges queues, changes settings, and undoes its changes at the end. */
export class Operator {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #unansweredPurges: Purge[] = [];
  /** Original values of the settings that were changed. */
  #originalSettings: Partial<Settings> = {};

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
  }

  async run(): Promise<void> {
    const { world, profile } = this.#context;
    while (this.#context.phase === 'active') {
      await world.sleep(this.#random.between(profile.operatorMs / 4, profile.operatorMs));
      await this.#act();
    }
    await this.#undo();
    // If a request to pause a queue got no reply, it may still take effect once its node is back. The jobs of that queue would
    // then never end, so the operator keeps looking for paused queues.
    while (this.#context.phase !== 'ended') {
      await world.sleep(CHECK_MS);
      const queues = this.#context.cluster.leader?.node?.booted?.core.queues(NAMESPACE) ?? [];
      if (queues.some(({ paused }) => paused)) await this.#undo();
    }
  }

  async #act(): Promise<void> {
    const random = this.#random;
    switch (random.below(8)) {
      case 0:
      case 1: {
        const fn = random.pick(FUNCTIONS);
        await this.#call((node, call) => node.change('pauseQueue', { namespace: NAMESPACE, fn }, call));
        await this.#context.world.sleep(random.between(50, this.#context.profile.pausedMs));
        await this.#callUntilDone((node, call) =>
          node.change('resumeQueue', { namespace: NAMESPACE, fn }, call),
        );
        return;
      }
      case 2: {
        const most = random.pick([0, 5, 20]);
        await this.#call((node, call) =>
          node.change(
            'setQueueLimits',
            { namespace: NAMESPACE, fn: LIMITED, jobsMax: [most, most, most] },
            call,
          ),
        );
        return;
      }
      case 3:
        await this.#changeSettings();
        return;
      case 4:
        await this.#call((node, call) =>
          node.listQueues({ namespace: NAMESPACE, after: null, pageSize: 100 }, { ...READ, ...call }),
        );
        return;
      case 5:
        await this.#call((node, call) => node.listSessions(NAMESPACE, { ...READ, ...call }));
        return;
      case 6:
        await this.#call((node, call) => node.cluster({ ...READ, ...call }));
        return;
      default:
        if (random.chance(400)) await this.#purge(random.chance(600) ? ENDED : WAITING);
    }
  }

  /** Changes a setting for some time. No guarantee that is checked depends on these settings. */
  async #changeSettings(): Promise<void> {
    const random = this.#random;
    const changes = random.pick<Partial<Settings>>([
      { jobsPerFunctionMax: 25 },
      { sweepSteps: 3 },
      { cancelGraceMs: 2_000 },
      { sessionGraceMs: 1_500 },
      { creditsPerSessionMax: 4 },
    ]);
    const now = this.#context.cluster.leader?.node?.settings();
    if (now === undefined) return;
    for (const key of Object.keys(changes) as (keyof Settings)[]) {
      if (!(key in this.#originalSettings))
        this.#originalSettings = { ...this.#originalSettings, [key]: now[key] };
    }
    await this.#call((node, call) => node.change('changeSettings', changes, call));
    await this.#context.world.sleep(random.between(50, CHANGE_MS));
    await this.#callUntilDone((node, call) => node.change('changeSettings', this.#originalSettings, call));
  }

  /** Purges a queue. The purge continues after its reply, so from now on it may hit any matching job at any time. */
  async #purge(states: readonly JobState[]): Promise<void> {
    await this.#call(
      (node, call) => node.change('purgeQueue', { namespace: NAMESPACE, fn: PURGED_FUNCTION, states }, call),
      ({ node, begin, fate }) => {
        if (fate === 'not-applied') return;
        // The purge hits the jobs that exist when it is applied, which may include jobs submitted after the call.
        const purgeable = this.#purgeable();
        for (const job of purgeable) this.#recordHit(job, node, begin, states);
        if (fate === 'unknown')
          this.#unansweredPurges.push({ node, begin, states, recorded: new Set(purgeable) });
      },
    );
  }

  /**
   * A purge that got no reply can take effect late, and then also deletes jobs that were submitted after the call. Records these
   * possible deletions. Call it at the end of the run.
   */
  recordLatePurges(): void {
    const all = this.#purgeable();
    for (const { node, begin, states, recorded: purgeable } of this.#unansweredPurges) {
      for (const job of all) if (!purgeable.has(job)) this.#recordHit(job, node, begin, states);
    }
  }

  #purgeable(): string[] {
    const all = [...this.#context.ledger.submitted.values()];
    return all.filter(({ spec }) => spec.function === PURGED_FUNCTION).map(({ spec }) => spec.id);
  }

  #recordHit(job: string, node: string, begin: number, states: readonly JobState[]): void {
    for (const type of states === ENDED ? (['delete'] as const) : (['cancel', 'delete'] as const)) {
      this.#context.record({ type, by: 'operator', node, begin, end: null, fate: 'unknown', error: '', job });
    }
  }

  async #undo(): Promise<void> {
    for (const fn of [...FUNCTIONS, ...this.#context.quickFunctions])
      await this.#callUntilDone((node, call) =>
        node.change('resumeQueue', { namespace: NAMESPACE, fn }, call),
      );
    await this.#callUntilDone((node, call) =>
      node.change('setQueueLimits', { namespace: NAMESPACE, fn: LIMITED, jobsMax: [0, 0, 0] }, call),
    );
    if (Object.keys(this.#originalSettings).length === 0) return;
    await this.#callUntilDone((node, call) => node.change('changeSettings', this.#originalSettings, call));
  }

  async #call(work: Work, onReply: (reply: Reply<unknown>) => void = ignoreReply): Promise<boolean> {
    const target = this.#context.pickNode(this.#random);
    if (target === null) return false;
    return (await this.#context.call('operator', target, work, onReply)).fate === 'done';
  }

  async #callUntilDone(work: Work): Promise<void> {
    while (this.#context.phase !== 'ended' && !(await this.#call(work)))
      await this.#context.world.sleep(RETRY_MS);
  }
}
