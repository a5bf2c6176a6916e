/**
 * Goal: no old rule of `apply` can be removed or changed unnoticed. Old logs need these rules, so each has a recorded log with the hashes
 * of a release. A comparison that no log can notice is a gate, which is deleted when its level is no longer served.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createCore } from '../../../src/cluster/state/index.js';
import { SERVED_LEVEL, SINCE } from '../../../src/cluster/state/levels.js';
import { RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { firstDifference, RULE_LOGS, type RuleLog } from '../../support/releases/rule-logs.js';
import { ROOT } from '../../support/root.js';

type Rule = keyof typeof SINCE;

const STATE = join(ROOT, 'src/cluster/state');
/** These files begin a new cluster from a restored or damaged state. No replica replays that. */
const NOT_REPLAYED = ['new-cluster.ts', join('groups', 'rebuild.ts')];
const LOGS = releasesWith(RULE_LOGS).flatMap(
  (version) => JSON.parse(readFileSync(join(RELEASES, version, RULE_LOGS), 'utf8')) as RuleLog[],
);

/** Returns the entries of `SINCE` up to `SERVED_LEVEL` that the state machine compares with a level. */
function oldRules(): Rule[] {
  const sources = readdirSync(STATE, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !NOT_REPLAYED.includes(file))
    .map((file) => readFileSync(join(STATE, file), 'utf8'));
  const compared = /(?<=[<>]=?\s+SINCE\.)\w+|(?<=SINCE\.)\w+(?=\s+[<>])/g;
  const names = new Set(sources.join('').match(compared) as Rule[]);
  return [...names].filter((name) => SINCE[name] <= SERVED_LEVEL).sort();
}

const differs = (log: RuleLog): boolean => firstDifference(createCore, log) >= 0;
/** A log that differs with all rules would seem to notice each removal. */
const DIFFERENT = LOGS.filter(differs);

it('the recorded logs of the old rules lead to the hashes of their release', () => {
  expect(oldRules()).toContain('absentFunctionFirst');
  expect(DIFFERENT.map(({ source }) => source)).toEqual([]);
});

it.each(oldRules())('a recorded log leads to another hash without the old rule of %s', (rule) => {
  const level = SINCE[rule];
  Object.assign(SINCE, { [rule]: 1 });
  onTestFinished(() => void Object.assign(SINCE, { [rule]: level }));
  expect(LOGS.some((log) => !DIFFERENT.includes(log) && differs(log))).toBe(true);
});
