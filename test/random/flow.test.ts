import { expect, it } from 'vitest';
import type { FlowLimit, PriorityRank } from '../../src/cluster/state/index.js';
import { flowViolations } from '../simulator/flow-invariants.js';
import { seeds } from '../support/tier.js';
import {
  type CoreFixture,
  complete,
  fail,
  type RecordedEffects,
  release,
} from '../unit/cluster/state/fixture.js';
import { assigned, idOf, setKey, submitMany, withFlow } from '../unit/cluster/state/flow-fixture.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { FlowModel, ModelKey } from './flow-model.js';

const SEEDS = seeds(3, 200);
/** Time advances by a 16th of the window. A gate then counts its starts as exactly as the model. */
const TICK_MS = 10;
const PER_MS = 160;

/** Applies the same random steps to a core and to the model. One session serves two functions. */
class Comparison {
  f = withFlow();
  readonly model = new FlowModel(
    [...'fg'].flatMap((fn) => ['', ...'abcdefg'].map((key) => new ModelKey(fn, key))),
  );
  granted = 0;

  constructor(readonly below: (end: number) => number) {
    const limit = (most: number): FlowLimit => ({
      runningMax: below(2) * below(most),
      startsMax: below(2) * below(most * 3),
      perMs: PER_MS,
    });
    for (const fn of 'fg') {
      const flow = { all: limit(9), perKey: limit(3), ordered: below(3) === 0, stopAfterFailure: false };
      this.model.flows.set(fn, flow);
      this.f.do((b) => b.queueFlow('default', fn, flow));
    }
    for (const key of this.model.keys) if (key.text !== '') this.#changeKey(key);
    this.f.open(0, ['f', 'g']);
  }

  step(): RecordedEffects {
    const { f, model, below } = this;
    const kind = below(20);
    const key = model.keys[below(model.keys.length)]!;
    if (kind < 6) {
      const priority = [0, 1, 1, 1, 2][below(5)] as PriorityRank;
      const effects = submitMany(f, 1, () => ({ function: key.fn, key: key.text, priority }));
      model.waiting.push({ seq: effects.submissions.get(0)!.seq, key, priority });
      return effects;
    }
    if (kind < 10 && model.running.length > 0) {
      const job = model.running[below(model.running.length)]!;
      model.remove(job, kind === 9);
      return f.outcome(0, (kind === 9 ? release : complete)(job.seq, f.token(job.seq)));
    }
    if (kind < 12) {
      this.granted += below(5);
      return f.do((b) => b.credit(1, 1, this.granted));
    }
    if (kind === 12 && model.waiting.length > 0) {
      const job = model.waiting[below(model.waiting.length)]!;
      model.remove(job, false);
      return f.do((b) => b.cancel('default', idOf(f, job.seq), '', 0));
    }
    if (kind === 13 && key.text !== '') return this.#changeKey(key);
    if (kind === 14) {
      const before = model.flows.get(key.fn)!;
      const flow = { ...before, perKey: { ...before.perKey, runningMax: below(4) } };
      model.flows.set(key.fn, flow);
      return f.do((b) => b.queueFlow('default', key.fn, flow));
    }
    model.now += TICK_MS;
    return f.advance(TICK_MS);
  }

  /** A weight above 1 keeps the key and its id, by which keys that open together get their turns. */
  #changeKey(key: ModelKey): RecordedEffects {
    const pauseMs = this.below(4) * TICK_MS;
    key.weight = 2 + this.below(3);
    key.pausedUntil = this.model.now + pauseMs;
    return this.f.do((b) => b.keyFlow('default', key.fn, key.text, { weight: key.weight, pauseMs }));
  }
}

it.each(SEEDS)('a core with keys and limits assigns the same jobs as a naive model (seed %i)', (seed) => {
  const both = new Comparison(seeded(seed).below);
  let starts = 0;
  for (let step = 1; step <= 1_000; step++) {
    const seqs = assigned(both.step());
    expect(seqs, `step ${step}`).toEqual(both.model.start(both.granted - starts));
    starts += seqs.length;
    if (step % 200 === 0) both.f = both.f.replica();
  }
  expect(starts).toBeGreaterThan(20);
});

/** Submits jobs and ends leases until `count` jobs were assigned. Returns the assignments with their sessions and tokens. */
function work(f: CoreFixture, seed: number, count: number): string[] {
  const below = seeded(seed).below;
  const lines: string[] = [];
  while (lines.length < count) {
    f.elapsedUs += below(5_000);
    const session = 1 + below(3);
    const outcomes = f.core
      .heldTokens(session)
      .filter(() => below(2) === 0)
      .map((token) => ({
        ...[complete, complete, complete, fail, release][below(5)]!(0, token),
        pauseKeyMs: below(10) === 0 ? below(50) : 0,
      }));
    const effects = f.do((b) => {
      for (let i = 0; i < 5; i++) {
        const key = below(10) === 0 ? '' : `k${below(1 + below(200))}`;
        b.submit('default', f.spec({ function: 'fg'[below(2)]!, key, priority: below(3) as PriorityRank }));
      }
      b.outcomes(session, 1, f.core.appliedIndex, outcomes);
    });
    lines.push(...effects.of('assigned'));
  }
  return lines;
}

it.each([1, 2, 3])('a restored replica makes the same next 1,000 assignments (seed %i)', (seed) => {
  const perKey = { runningMax: 2, startsMax: 2, perMs: 100 };
  const f = withFlow({ all: { runningMax: 9 }, perKey }, { initialBackoffMs: 20, retentionMs: 0 });
  f.do((b) => b.queueFlow('default', 'g', { ordered: true, all: { startsMax: 30, perMs: 50 } }));
  setKey(f, 'k0', { weight: 3 });
  for (const functions of ['fg', 'fg', 'g']) f.open(0, [...functions]);
  work(f, seed, 700);
  expect(f.core.queues(null).some(({ flow }) => flow!.held > 0)).toBe(true);
  const copy = f.replica();
  expect(work(copy, seed + 10, 1_000)).toEqual(work(f, seed + 10, 1_000));
  expect(copy.core.stateHash()).toBe(f.core.stateHash());
  expect(flowViolations(copy.core)).toEqual([]);
});
