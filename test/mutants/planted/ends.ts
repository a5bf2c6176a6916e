import type { Mutant } from '../mutant.js';

const RULES = {
  feed: 'a reader gets each end once and in order, or the number of those that it has missed',
  period: 'a list is complete for a time that has passed',
  handler: 'each failure creates one job of its handler',
};

const bug = (name: string, foundBy: keyof typeof RULES, text: string, replacement: string): Mutant => ({
  name,
  rule: RULES[foundBy],
  foundBy,
  plan: { loads: ['repair', 'relations'] },
  edits: [{ text, replacement }],
});

/** Bugs in the feed of ends, in lists up to a time, and in handlers of failures. */
export const ENDS: readonly Mutant[] = [
  bug(
    'the feed repeats the end at its cursor',
    'feed',
    'state.ends.find(order + 1)',
    'state.ends.find(order)',
  ),
  bug('the feed misses nothing', 'feed', "typeof after === 'string' ? 0 : start.ends - after.ends", '0'),
  bug(
    'a kept job ends again in the feed',
    'feed',
    'const keepsPlace = state.level >= SINCE.endFeed;',
    'const keepsPlace = false;',
  ),
  bug('the feed forgets a dropped function', 'feed', 'total += count(dropped.ends);', 'total += 0;'),
  bug('the feed forgets an earlier drop', 'feed', 'named.find((one) => one.name === name)?.ends', '[]'),
  bug('a list does not wait for its period', 'period', 'if (query.untilWall)', 'if (false as boolean)'),
  bug(
    'a handler handles its own failures',
    'handler',
    'payload !== 0 && hasName(',
    'payload < 0 && hasName(',
  ),
  bug(
    'a handler ignores the policy of the worker',
    'handler',
    'defaultsOf(job)?.onFailure',
    'job.fn.defaults?.onFailure',
  ),
  bug(
    'only the first failure of a step is handled',
    'handler',
    '    startHandler(state, next);\n',
    '    startHandler(state, next);\n    state.failureNotices.length = 0;\n',
  ),
  bug(
    'a snapshot loses the handler',
    'handler',
    'onFailure: text.read(reader) }',
    'onFailure: text.read(reader).slice(1) }',
  ),
];
