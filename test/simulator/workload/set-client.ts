import { isDeepStrictEqual } from 'node:util';
import type { SetRequest } from '../../../src/cluster/node/operations/schedule-sets.js';
import type { JobSpec } from '../../../src/cluster/state/types.js';
import { parseCron } from '../../../src/shared/base/time/cron-parser.js';
import { DEFAULT_TIMING } from '../../../src/shared/base/time/cron-timing.js';
import type { SetVersion } from '../../checker/journal/sets.js';
import { SET, type SetScribe } from '../journal/set-scribe.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { NAMESPACE, SpecSource } from './specs.js';

const NAMES = ['a', 'b', 'c'];
/** Each divides a minute. */
const PERIODS_MS = [2_000, 3_000, 5_000];
const INSTANCES = 3;
/** Longest time between two deployments, in milliseconds. */
const DEPLOYMENT_MS = 5_000;
/** With this jitter, most changes find a past time that still waits for its job. */
const POLICIES = { ...DEFAULT_TIMING, jitterMs: 3_000, catchUpMax: 2 };

/**
 * Deploys versions of a set of schedules. Several instances apply each version at once, and repeat their requests until they have
 * a reply. Copies of earlier requests arrive late.
 */
export class SetClient {
  /** True once the set is empty for good. */
  isDone = false;
  readonly #context: WorkloadContext;
  readonly #scribe: SetScribe;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  readonly #templates = new Map<string, JobSpec>();
  readonly #answered: SetRequest[] = [];

  constructor(context: WorkloadContext, scribe: SetScribe) {
    this.#context = context;
    this.#scribe = scribe;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'sets');
  }

  async run(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    while (context.phase === 'active') {
      if (!context.isOutage) {
        const names = NAMES.filter(() => random.chance(850));
        await this.#deploy(Object.fromEntries(names.map((name) => [name, random.pick(PERIODS_MS)])));
        if (context.phase === 'active' && random.chance(300)) await this.#send(random.pick(this.#answered));
      }
      await context.world.sleep(random.between(1, DEPLOYMENT_MS));
    }
    if (this.#answered.length > 0) await this.#deploy({});
    this.isDone = true;
  }

  async #deploy(version: SetVersion): Promise<void> {
    const { versions } = this.#scribe;
    if (!isDeepStrictEqual(version, versions.at(-1) ?? {})) versions.push(version);
    await Promise.all(Array.from({ length: INSTANCES }, () => this.#apply(version)));
  }

  async #apply(version: SetVersion): Promise<void> {
    const schedules = Object.entries(version).map(([name, periodMs]) => {
      const template = this.#templates.get(name) ?? this.#specs.template();
      this.#templates.set(name, template);
      const timing = { ...POLICIES, ...parseCron(`*/${periodMs / 1_000} * * * * *`) };
      return { name, timing, paused: false, job: { ...template, id: this.#specs.id() } };
    });
    const request = { namespace: NAMESPACE, set: SET, schedules, requestId: this.#specs.id(), dryRun: false };
    while (this.#context.phase !== 'ended' && !(await this.#send(request)))
      await this.#context.world.sleep(this.#random.between(5, 200));
    this.#answered.push(request);
  }

  async #send(request: SetRequest): Promise<boolean> {
    const reply = await this.#context.callAnyNode(
      'scheduler',
      this.#random,
      (node, call) => node.change('applySchedules', request, call),
      ignoreReply,
    );
    return reply?.fate === 'done';
  }
}
