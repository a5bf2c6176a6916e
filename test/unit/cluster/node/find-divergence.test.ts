import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { findDivergence } from '../../../support/real-cluster.js';
import { SimFixture } from './sim-fixture.js';

/**
 * Goal: a replica whose state differs from the others rebuilds its state, so equal hashes at the end of a fault test
 * do not prove that the states were always equal. `findDivergence` finds the log lines and files that such a replica
 * leaves. Here a node applies one entry differently.
 */
describe('the check for different states in fault tests', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'gearmesh-diverged-'));
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  const divergenceOf = (log: string, damaged = false): string | null =>
    findDivergence({ name: 'n1', directory, log: () => log }, damaged);

  it('finds nothing at an intact node', () => {
    mkdirSync(join(directory, 'wal'));
    expect(divergenceOf('leader.changed')).toBeNull();
  });

  it('finds the log line of a node whose state differs, also if the test damaged its disk', async () => {
    const fixture = await SimFixture.started(3);
    await fixture.submit(fixture.leader);
    await fixture.until(() => fixture.agree());
    const core = fixture.core(fixture.follower);
    const apply = core.apply.bind(core);
    core.apply = (index, entry, effects) => {
      const other = Buffer.from(entry);
      other.writeDoubleLE(other.readDoubleLE(9) + 1, 9);
      apply(index, other, effects);
    };
    expect(divergenceOf(fixture.lines.join('\n'))).toBeNull();
    await fixture.submit(fixture.leader);
    await fixture.until(() => fixture.cluster.diverged.length > 0);
    expect(divergenceOf(fixture.lines.join('\n'))).toContain('n1 had another state');
    expect(divergenceOf(fixture.lines.join('\n'), true)).toContain('n1 had another state');
  });

  it('finds data that was set aside, unless the test damaged that disk', () => {
    mkdirSync(join(directory, 'damaged-1'));
    expect(divergenceOf('')).toContain('damaged-1');
    expect(divergenceOf('', true)).toBeNull();
  });
});
