import { describe, expect, it } from 'vitest';
import {
  ENGINE_FLAGS,
  engineFlags,
  heapFlags,
  missingFlags,
} from '../../../../src/server/process/engine-flags.js';
import { planMemory } from '../../../../src/server/process/memory/memory-plan.js';

const WANTED = engineFlags(planMemory(512 * 2 ** 20));
const [OLD, YOUNG] = WANTED;

describe('heap flags of Node.js', () => {
  it('depend on the memory limit', () => {
    expect(WANTED).toEqual(['--max-old-space-size=320', '--max-semi-space-size=16']);
    expect(engineFlags(null)).toBe(ENGINE_FLAGS);
  });

  it.each<[string, string[], string, (string | undefined)[]]>([
    ['nothing', [], '', [OLD, YOUNG]],
    ['other flags', ['--import', 'x.mjs'], '--trace-warnings', [OLD, YOUNG]],
    ['the young generation', ['--max-semi-space-size=64'], '', [OLD]],
    ['the old generation in NODE_OPTIONS', [], ' --max-old-space-size=300  --trace-warnings', [YOUNG]],
    ['the old generation in the spelling of V8', ['--max_old_space_size=300'], '', [YOUNG]],
    ['the whole heap', ['--max-heap-size=300'], '', [YOUNG]],
    ['a share of the memory', ['--max-old-space-size-percentage=50'], '', [YOUNG]],
    ['the flags of Gearmesh itself', [...WANTED], '', []],
  ])('are not added if the user has set them: %s', (_, execArgv, nodeOptions, missing) => {
    expect(missingFlags(WANTED, execArgv, nodeOptions)).toEqual(missing);
  });

  it('are reported as they were given', () => {
    expect(heapFlags(['--inspect', '--max-semi-space-size=8'], '--max-old-space-size=300')).toEqual([
      '--max-old-space-size=300',
      '--max-semi-space-size=8',
    ]);
  });
});
