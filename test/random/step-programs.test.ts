/** Goal: a random program of steps, races, errors and `finally` has the same effects with crashes at any boundary as without. */
import { expect, it } from 'vitest';
import { JobSpec } from '../../proto/gen/gearmesh/v1/job.js';
import { attempt } from '../../src/sdk/testing/attempt.js';
import { MadeUpJournal } from '../../src/sdk/testing/made-up-journal.js';
import { type Handler, NonRetryableError, StepError, type Steps } from '../../src/sdk/worker/index.js';
import { withSteps } from '../../src/sdk/worker/steps/steps.js';
import type { StepStore } from '../../src/sdk/worker/steps/types.js';
import { SeededRandom } from '../simulator/random.js';
import { byTier, seeds } from '../support/tier.js';

/** `act` is a step with an effect that shows the text. A program returns the branches that it has taken. */
type Program = (step: Steps, act: (name: string, text: string) => Promise<string>) => Promise<string>;

const refuse = () => Promise.reject(new NonRetryableError('refused'));
const AROUND = {
  signals: { early: {}, soon: { afterMs: 15 }, late: { afterMs: 90 } },
  children: { quick: () => 1, slow: () => 1, bad: refuse },
  childMs: { quick: 7, slow: 70, bad: 23 },
};

function programOf(random: SeededRandom, name: string, depth: number, hasRaces = false): Program {
  if (depth === 0 || random.chance(150)) {
    const [ms, child, signal] = [
      random.below(80),
      random.pick(Object.keys(AROUND.children)),
      random.pick(Object.keys(AROUND.signals)),
    ];
    return random.pick<Program>([
      (_, act) => act(name, name),
      (step) => step.run(name, refuse),
      (step) => step.sleep(name, ms).then(() => name),
      (step) => step.call(name, child).then(() => name),
      async (step) => `${name} ${(await step.wait(name, { signals: [signal], timeoutMs: ms })).timedOut}`,
    ]);
  }
  const [a, b] = ['a', 'b'].map((side) => programOf(random, name + side, depth - 1, hasRaces)) as [
    Program,
    Program,
  ];
  const caught = (error: unknown) => (error instanceof StepError ? `!${error.step}` : Promise.reject(error));
  /** Also shows how far the loser has come. */
  const race: Program = async (step, act) => {
    const done: string[] = [];
    const noting: typeof act = (one, text) => act(one, text).finally(() => done.push(one));
    const { value } = await step.race(`${name}r`, { a: () => a(step, noting), b: () => b(step, noting) });
    return `${value} after ${done.sort()}`;
  };
  const inner = random.pick<Program>([
    ...(hasRaces ? [race, race, (...all: Parameters<Program>) => race(...all).catch(caught)] : []),
    async (...all) => `${await a(...all)},${await b(...all)}`,
    (...all) => Promise.race([a(...all), b(...all)]),
    (...all) => Promise.race([a(...all), b(...all)]).catch(caught),
    (...all) => Promise.all([a(...all), b(...all)]).then(String, caught),
    (...all) => Promise.all([a(...all).catch(caught), b(...all).catch(caught)]).then(String),
    (...all) => a(...all).finally(() => b(...all)),
  ]);
  return async (step, act) => act(name, await inner(step, act));
}

/** Runs a job to its end. Its worker dies at each boundary, before or after a call, for which `dies` returns true. */
async function run(program: Program, dies: () => boolean) {
  const journal = new MadeUpJournal(AROUND);
  const effects = new Map<string, string>();
  const conflicts: string[] = [];
  for (;;) {
    let isDead = false;
    let sending: Promise<void> | undefined;
    const pass = (): void => {
      isDead ||= dies();
      if (isDead) throw new Error('the worker has died');
    };
    const guarded = async <T>(call: () => Promise<T>): Promise<T> => {
      // The records of one turn share a call.
      sending ??= Promise.resolve().then(() => {
        sending = undefined;
        pass();
      });
      await sending;
      return call().finally(pass);
    };
    const store: StepStore = {
      journal: journal.journal,
      load: () => journal.load(),
      hasFreeSlot: () => false,
      children: (name) => journal.children(name),
      record: (record) => guarded(() => journal.record(record)),
      fill: (...all) => guarded(() => journal.fill(...all)),
    };
    const handler = (_: unknown, step: Steps) =>
      program(step, async (name, text) => {
        await step.run(name, () => void (isDead || effects.has(name) || effects.set(name, text)));
        if (!isDead && effects.get(name) !== text)
          conflicts.push(`${name}: ${effects.get(name)}, then ${text}`);
        return text;
      });
    const { sent } = await attempt(
      JobSpec.create({ function: 'f' }),
      'default',
      withSteps('f', handler) as Handler,
      {},
      store,
    );
    if (isDead) continue;
    if (sent.suspension === undefined)
      return { effects, conflicts, end: sent.error?.code ?? Buffer.from(sent.result).toString() };
    journal.wake(sent.suspension.steps, 0);
  }
}

it.each(seeds(byTier(25, 150), 3_000))('program %i has the same effects with crashes', async (seed) => {
  const random = new SeededRandom(seed);
  const program = programOf(random, 's', 3);
  const calm = await run(program, () => false);
  expect(calm).toMatchObject({ conflicts: [], end: expect.not.stringContaining('INVALID_STEP') });
  for (const permille of [50, 150, 300])
    expect(await run(program, () => random.chance(permille))).toEqual(calm);
});

// A crash can cost an action its lead, so two runs can have different winners.
it.each(seeds(byTier(25, 100), 3_000))(
  'program %i keeps the winners of step.race through crashes',
  async (seed) => {
    const random = new SeededRandom(seed);
    const program = programOf(random, 's', 3, true);
    for (const permille of [0, 50, 300]) {
      const { effects, conflicts, end } = await run(program, () => random.chance(permille));
      expect(conflicts).toEqual([]);
      expect([effects.get('s') ?? end]).toEqual([end]);
      expect(end).not.toMatch(/INVALID_STEP|STEP_CHANGED/);
    }
  },
);
