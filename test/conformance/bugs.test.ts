/** Goal: the scenario of a rule fails for an SDK that breaks the rule. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { byLane } from '../support/lane.js';
import { ROOT } from '../support/root.js';
import { Builds, planted, TESTED } from './builds.js';
import { RealNodes } from './real-nodes.js';
import { SCENARIOS } from './scenarios/index.js';
import { attempt } from './scene.js';
import { SDKS } from './sdks/index.js';
import { TYPESCRIPT } from './sdks/typescript.js';

const WAIT_MS = 20_000;
const RULES = Object.keys(SCENARIOS).sort();

const builds = new Builds();
const real = new RealNodes();

afterAll(async () => {
  await real.remove();
  builds.remove();
});

it('each rule of the manual has a scenario, and each scenario a rule', () => {
  const page = readFileSync(join(ROOT, 'docs/using/grpc.md'), 'utf8');
  const rules = page.split('\n## Rules for clients and workers\n')[1]!.matchAll(/^\| `([\w-]+)` \|/gm);
  expect([...rules].map((match) => match[1]).sort()).toEqual(RULES);
});

it('each rule that applies to the TypeScript SDK has a planted bug', () => {
  expect(Object.keys({ ...TYPESCRIPT.bugs, ...TYPESCRIPT.skips }).sort()).toEqual(RULES);
});

it.for(SDKS.map((sdk) => [sdk.name, sdk] as const))('%s has the texts of its planted bugs', ([, sdk]) => {
  expect(RULES).toEqual(expect.arrayContaining(Object.keys(sdk.bugs)));
  for (const rule of Object.keys(sdk.bugs)) expect(planted(sdk, rule).size).toBeGreaterThan(0);
});

describe.concurrent('planted bug:', () => {
  for (const sdk of TESTED) {
    for (const rule of byLane(sdk.bugsInCi, Object.keys(sdk.bugs))) {
      // A busy machine can hide a bug such as missing pauses. A scenario that cannot find the bug passes each try.
      it(`${sdk.name} ${rule}`, { retry: 2 }, async ({ annotate }) => {
        const stage = { name: sdk.name, program: await builds.withBug(sdk, rule), real, waitMs: WAIT_MS };
        const failure = await attempt(SCENARIOS[rule]!, stage);
        expect(failure, 'the scenario passes despite the bug').not.toBeNull();
        await annotate(failure!.error.message.split('\n')[0]!);
      });
    }
  }
});
