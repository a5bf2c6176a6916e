import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { NAMESPACE } from './specs.js';

const HOSTS = 3;
const SPELL_MS = 12_000;

/** Host of the worker `wN` in a run with the load `drains`. */
export const hostOfWorker = (name: string): string => `h${Number(name.slice(1)) % HOSTS}`;

/** With the load `drains`, one host is broken in every second spell, and the others then never fail. Undefined: another spell. */
export function actionInSpell(name: string, now: number): 'complete' | 'fail' | undefined {
  const spell = Math.floor(now / SPELL_MS);
  if (spell % 2 === 1) return undefined;
  return hostOfWorker(name) === `h${(spell + 1) % HOSTS}` ? 'fail' : 'complete';
}

/** An operator that drains and resumes workers and hosts. `WorkerScribe` judges the result. */
export class DrainUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #names: readonly string[];

  constructor(context: WorkloadContext, workers: number) {
    this.#context = context;
    this.#random = context.random.fork();
    const names = Array.from({ length: workers }, (_, i) => `w${i}`);
    this.#names = [...names, ...new Set(names.map(hostOfWorker))];
  }

  async run(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    while (context.phase !== 'ended') {
      await context.world.sleep(random.between(1, context.phase === 'active' ? 1_500 : 100));
      if (context.isOutage) continue;
      // A drain with an unknown outcome can take effect late, so the leader shows what is left to resume.
      const inspector = context.cluster.leader?.node?.booted?.core.inspector;
      const drained = this.#names.filter((name) =>
        inspector?.drainOf({ namespace: NAMESPACE, name, host: '' }),
      );
      const drains = context.phase === 'active' && drained.length < random.between(1, 3);
      if (!drains && drained.length === 0) continue;
      const request = { namespace: NAMESPACE, name: random.pick(drains ? this.#names : drained) };
      await context.callAnyNode(
        'operator',
        random,
        (node, call) => node.change(drains ? 'drainWorker' : 'resumeWorker', request, call),
        ignoreReply,
      );
    }
  }
}
