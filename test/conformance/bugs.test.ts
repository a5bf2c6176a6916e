/** Goal: for an SDK that breaks a rule, the scenario of the rule fails at a check of this rule. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ROOT } from '../support/root.js';
import { byTier } from '../support/tier.js';
import { Builds, planted, TESTED } from './builds.js';
import { RealNodes } from './real-nodes.js';
import { SCENARIOS } from './scenarios/index.js';
import { play } from './scene.js';
import { SDKS } from './sdks/index.js';
import { TYPESCRIPT } from './sdks/typescript.js';
import { Breach, Trial } from './trial.js';

/** The bugs of the short tier fail assertions. Many others fail only at the end of a wait. */
const WAIT_MS = byTier(90_000, 30_000);
const RULES = Object.keys(SCENARIOS).sort();

const builds = new Builds();
const real = new RealNodes();

afterAll(async () => {
  await real.remove();
  builds.remove();
});

it('each rule of RULES.md has a scenario, and each scenario a rule', () => {
  const page = readFileSync(join(ROOT, 'test/conformance/RULES.md'), 'utf8');
  const rules = page.matchAll(/^\| `([\w-]+)` \|/gm);
  expect([...rules].map((match) => match[1]).sort()).toEqual(RULES);
});

it('each rule that applies to the TypeScript SDK has a planted bug', () => {
  expect(Object.keys({ ...TYPESCRIPT.bugs, ...TYPESCRIPT.skips }).sort()).toEqual(RULES);
});

it.for(SDKS.map((sdk) => [sdk.name, sdk] as const))('%s has the texts of its planted bugs', ([, sdk]) => {
  expect(RULES).toEqual(expect.arrayContaining([...Object.keys(sdk.bugs), ...(sdk.only ?? [])]));
  for (const rule of Object.keys(sdk.bugs)) expect(planted(sdk, rule).size).toBeGreaterThan(0);
});

it('only a failed check of the rule is a breach', async ({ onTestFinished }) => {
  const trial = new Trial(0);
  onTestFinished(() => trial.close());
  const never = () => trial.until('an event', () => false);
  await expect(trial.rule(never)).rejects.toBeInstanceOf(Breach);
  await expect(trial.rule(() => expect(1).toBe(2))).rejects.toBeInstanceOf(Breach);
  await expect(never()).rejects.not.toBeInstanceOf(Breach);
  await expect(trial.rule(() => Promise.reject(new Error('no cluster')))).rejects.not.toBeInstanceOf(Breach);
  trial.violate('the adapter has exited');
  await expect(trial.rule(never)).rejects.not.toBeInstanceOf(Breach);
});

describe.concurrent('planted bug:', () => {
  for (const sdk of TESTED) {
    for (const rule of byTier(sdk.bugsInCi, Object.keys(sdk.bugs))) {
      it(`${sdk.name} ${rule}`, { tags: sdk.tags }, async ({ annotate }) => {
        const stage = { name: sdk.name, program: await builds.withBug(sdk, rule), real, waitMs: WAIT_MS };
        const failure = await play(SCENARIOS[rule]!, stage).then(
          () => new Error('the scenario passes despite the bug'),
          (error: Error) => error,
        );
        if (!(failure.cause instanceof Breach)) throw failure;
        await annotate(failure.cause.message.split('\n')[0]!);
      });
    }
  }
});
