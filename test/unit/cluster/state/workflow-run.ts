import type { After, On } from '../../../../src/cluster/state/index.js';
import { seeded } from '../storage/support.js';
import { restored } from './failure-fixture.js';
import { complete } from './fixture.js';
import { settle, take } from './flow-fixture.js';
import { atStepLevel, createGroup, failJob, on, onGroup, related, retryJob } from './group-fixture.js';

/** One job, a map with this number of payloads, or a map of the two elements that another job returns. */
export type Form = 'job' | number | 'computed';

export interface PlannedStep {
  readonly form: Form;
  /** Positions of earlier steps. */
  readonly after: readonly (readonly [step: number, on: On])[];
  /** True: the first job of the step that ends fails. */
  readonly fails: boolean;
}

export function randomSteps(seed: number): PlannedStep[] {
  const { below } = seeded(seed);
  const pick = <const T>(...items: T[]): T => items[below(items.length)]!;
  return Array.from({ length: 6 }, (_, at) => {
    const form = pick<Form>('job', 'job', 0, 1, 3, 'computed');
    const earlier = new Set(Array.from({ length: at && pick(0, 1, 1, 1, 2, 2) }, () => below(at)));
    const after = [...earlier].map(
      (step) => [step, pick('succeeded', 'succeeded', 'ended', 'failed')] as const,
    );
    return { form, after, fails: form !== 0 && below(3) === 0 };
  });
}

/** Runs a workflow as the SDK declares it, and notes only what its handlers would see. It knows no rule of conditions. */
export class WorkflowRun {
  readonly f = atStepLevel();
  /** By step: the turns in which its jobs were running. */
  readonly turns: number[][];
  /** By step: the seq of its failed job. */
  readonly failed = new Map<number, number>();
  readonly #steps: readonly PlannedStep[];
  #turn = 0;

  /** Jobs that wait for a failure start after `reactionMs`. */
  constructor(steps: readonly PlannedStep[], { failFast = false, reactionMs = 0 } = {}) {
    const { f } = this;
    this.#steps = steps;
    this.turns = steps.map(() => []);
    take(f, 999);
    createGroup(f, 'w', { keep: true, failFast, fingerprint: 'steps' });
    const list = f.submit(related({ groupId: 'w' }));
    settle(f, list, (seq, token) => complete(seq, token, '[1, 2]'));
    const names: (number | string)[] = [];
    for (const [at, { form, ...step }] of steps.entries()) {
      const after: After[] = step.after.map(([earlier, end]) => on(f, names[earlier]!, end));
      if (form === 0) after.push({ isGroup: false, id: '', on: 'each' });
      if (form === 'computed') after.push(on(f, list, 'each'));
      const delayMs = after.some((one) => one.on === 'failed') ? reactionMs : 0;
      const add = (groupId: string) =>
        f.submit(
          related({ groupId, after }, { delayMs, payload: Buffer.alloc(0), metadata: [['step', `${at}`]] }),
        );
      names.push(form === 'job' ? add('w') : `w/${at}`);
      if (form === 'job') continue;
      createGroup(f, `w/${at}`, { parentId: 'w' });
      for (let left = Number(form) || 1; left > 0; left--) add(`w/${at}`);
      onGroup(f, 'close', `w/${at}`);
    }
    onGroup(f, 'close', 'w');
  }

  /** For each step, whether a job of it has run. */
  get ran(): boolean[] {
    return this.turns.map((turns) => turns.length > 0);
  }

  /** Ends one running job in each turn, in an order that the seed selects. */
  work(seed: number, turns = Infinity, repairs = false): this {
    const { f } = this;
    const { below } = seeded(seed);
    const all = { namespace: 'default', function: '', uniqueKey: '', after: 0, pageSize: 99, budget: 999 };
    for (let left = turns; left > 0; left--, this.#turn++) {
      const running = f.core
        .listJobs({ ...all, states: ['running'] })
        .jobs.map(({ seq, metadata }) => ({ seq, step: Number(metadata[0]![1]) }));
      if (running.length === 0) break;
      for (const { step } of running) this.turns[step]!.push(this.#turn);
      const { seq, step } = running[below(running.length)]!;
      if (this.#steps[step]!.fails && !this.failed.has(step)) {
        this.failed.set(step, seq);
        failJob(f, seq);
        if (repairs) retryJob(f, seq);
      } else settle(f, seq);
    }
    restored(f);
    return this;
  }
}
