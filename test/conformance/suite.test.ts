/** Goal: each SDK follows each rule for clients and workers, and runs the jobs of the other SDKs. */
import { afterAll, describe, expect, it } from 'vitest';
import { NO_POSTGRES } from '../support/postgres.js';
import { byTier } from '../support/tier.js';
import { Builds, MISSING, TESTED } from './builds.js';
import { RealNodes } from './real-nodes.js';
import { SCENARIOS } from './scenarios/index.js';
import { languageOf, play, type Stage } from './scene.js';
import type { Sdk } from './sdk.js';

const WAIT_MS = Number(process.env.CONFORMANCE_WAIT ?? 90) * 1_000;

/** SDKs that submit the job which is defined in each language. */
const CALLERS = byTier(
  TESTED.filter(({ tags }) => tags === undefined),
  TESTED,
);

const builds = new Builds();
const real = new RealNodes();

afterAll(async () => {
  await real.remove();
  builds.remove();
});

async function stageOf(sdk: Sdk): Promise<Stage> {
  return { name: sdk.name, program: await builds.of(sdk), real, waitMs: WAIT_MS };
}

for (const sdk of MISSING) it.skip(`${sdk.name}: its tools are not installed`);

describe.concurrent('conformance:', () => {
  for (const [rule, scenario] of Object.entries(SCENARIOS)) {
    const skip = rule === 'no-transaction' && NO_POSTGRES;
    for (const sdk of TESTED.filter(({ skips = {}, only }) => !(rule in skips) && only === undefined))
      it(`${sdk.name} ${rule}`, { tags: sdk.tags, skip }, async () => play(scenario, await stageOf(sdk)));
  }

  for (const sdk of TESTED)
    describe(sdk.name, { tags: sdk.tags }, () => {
      it('runs a job that is defined in each language', async () => {
        const programs = await Promise.all(CALLERS.map((caller) => builds.of(caller)));
        await play(
          async (scene) => {
            const environment = { GEARMESH_ENDPOINT: (await real.plain()).endpoints[0]! };
            (await scene.adapter(environment)).work(1, { functions: ['greet'] });
            for (const program of programs) {
              const caller = await scene.adapter(environment, program);
              const answer = await caller.ask({
                do: 'call',
                input: { name: 'Zoë "😀"', numbers: [2 ** 40, -2] },
              });
              const output = { text: 'Hello Zoë "😀"', sum: 2 ** 40 - 2, language: languageOf(sdk.name) };
              expect(answer).toMatchObject({ is: 'done', output });
            }
          },
          await stageOf(sdk),
        );
      });
    });
});

// These run one at a time, because a crowd of JVMs that start together would miss the deadlines of their first calls.
for (const sdk of TESTED)
  for (const rule of sdk.only ?? [])
    it(`conformance: ${sdk.name} ${rule}`, { tags: sdk.tags }, async () =>
      play(SCENARIOS[rule]!, await stageOf(sdk)),
    );
