import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { collectorFlags, growingPercent } from '../../../../src/server/process/collector.js';
import { planMemory } from '../../../../src/server/process/memory/memory-plan.js';

const MIB = 1024 * 1024;

describe('the growth of the heap between two major collections', () => {
  it('is the same number of bytes for small heaps of all sizes', () => {
    for (const live of [20, 32, 64, 128, 256]) {
      const slack = (live * growingPercent(live * MIB)) / 100;
      expect(slack).toBeGreaterThan(125);
      expect(slack).toBeLessThanOrEqual(128);
    }
  });

  it('is 0 for large heaps, which means that the default of V8 applies', () => {
    expect(growingPercent(400 * MIB)).toBe(32);
    expect(growingPercent(500 * MIB)).toBe(0);
    expect(growingPercent(4_000 * MIB)).toBe(0);
  });

  it('is smaller with a memory limit', () => {
    expect(growingPercent(64 * MIB, 32 * MIB)).toBe(50);
    expect(growingPercent(128 * MIB, 32 * MIB)).toBe(30);
  });

  it('has an upper limit for an almost empty heap', () => {
    expect(growingPercent(0)).toBe(1_000);
    expect(growingPercent(MIB)).toBe(1_000);
  });
});

describe('the flags of the collector', () => {
  it('exist in the Node.js of the image, and are not set for others that lack them', () => {
    const flags = collectorFlags(process.versions.v8);
    const isImage = readFileSync('.ci/node/package.json', 'utf8').includes(process.versions.node);
    if (isImage) expect(flags).toHaveLength(4);
    expect(spawnSync(process.execPath, [...flags, '-e', ''], { encoding: 'utf8' }).stderr).toBe('');
  });

  it('are not set with a small memory limit', () => {
    expect(collectorFlags('14.6.1', planMemory(2048 * MIB).slackBytes)).toHaveLength(4);
    expect(collectorFlags('14.6.1', planMemory(1024 * MIB).slackBytes)).toEqual([]);
  });
});
