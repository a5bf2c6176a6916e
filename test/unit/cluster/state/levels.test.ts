import { describe, expect, it } from 'vitest';
import { SUPPORTED_LEVEL, UnknownCommandError } from '../../../../src/cluster/state/index.js';
import { levelOfSetting, settingKeys } from '../../../../src/cluster/state/settings/settings.js';
import { DEFAULT_SETTINGS, type Settings } from '../../../../src/cluster/state/types.js';
import { CoreFixture, fail, withOldLevels } from './fixture.js';

/** Goal: the replicated state depends on the feature level, and on nothing else that an upgrade changes. */
describe('the feature level', () => {
  const raised = (level = 2, settings: Partial<Settings> = {}): CoreFixture => {
    const fixture = new CoreFixture(settings);
    fixture.do((b) => b.level(level));
    return fixture;
  };
  const changed = (fixture: CoreFixture, changes: Partial<Settings>) =>
    fixture.do((b) => b.settings(changes)).results.get(0)!.refusal;

  it('is 1 until a command raises it, and never decreases', () => {
    withOldLevels();
    const fixture = new CoreFixture();
    expect(fixture.core.level).toBe(1);
    fixture.do((b) => b.level(2));
    expect(fixture.core.level).toBe(2);
    fixture.do((b) => b.level(1));
    expect(fixture.core.level).toBe(2);
  });

  it('rule: feature levels - a node stops at a level that it does not support', () => {
    withOldLevels();
    const fixture = new CoreFixture();
    expect(() => fixture.do((b) => b.level(SUPPORTED_LEVEL + 1))).toThrow(UnknownCommandError);
    expect(fixture.core.level).toBe(1);
  });

  it('is part of the state hash and of snapshots', () => {
    withOldLevels();
    const [low, high] = [new CoreFixture(), raised()];
    low.do((b) => b.level(1));
    expect(low.core.appliedIndex).toBe(high.core.appliedIndex);
    expect(low.core.stateHash()).not.toBe(high.core.stateHash());
    const copy = high.replica();
    expect(copy.core.level).toBe(2);
    expect(copy.core.stateHash()).toBe(high.core.stateHash());
  });

  it('assigns one number to each setting, in the order of release 0.1.0', () => {
    const keys = settingKeys(SUPPORTED_LEVEL);
    expect([...keys].sort()).toEqual(Object.keys(DEFAULT_SETTINGS).sort());
    expect(settingKeys(1)).toHaveLength(25);
    expect(settingKeys(1).indexOf('sessionGraceMs')).toBe(0);
    expect(settingKeys(1).indexOf('retainedJobsMax')).toBe(15);
    expect(settingKeys(1).indexOf('blobsTotalBytesMax')).toBe(24);
    expect(levelOfSetting('attemptsKept')).toBe(2);
  });

  it('rule: feature levels - below level 2, encoding and behaviour are those of version 0.1.0', () => {
    withOldLevels();
    // A setting of a later level has its default, whatever the options of the node are, and does not affect the state.
    const [plain, other] = [new CoreFixture(), new CoreFixture({ attemptsKept: 3 })];
    expect(other.core.settings.attemptsKept).toBe(10);
    expect(other.core.stateHash()).toBe(plain.core.stateHash());
    expect(changed(other, { attemptsKept: 3 })).toBe('INVALID_FIELD');
    // Release 0.1.0 accepts an initial backoff that exceeds the maximum.
    expect(changed(other, { initialBackoffMs: 600_000 })).toBeNull();
    expect(changed(raised(), { initialBackoffMs: 600_000 })).toBe('INVALID_FIELD');
    expect(changed(raised(), { initialBackoffMs: 600_000, maxBackoffMs: 600_000 })).toBeNull();
  });

  it('enables the setting attemptsKept at level 2, which limits the remembered attempts', () => {
    const fixture = raised(2, { maxAttempts: 100, initialBackoffMs: 1, maxBackoffMs: 1 });
    expect(changed(fixture, { attemptsKept: 3 })).toBeNull();
    const seq = fixture.submit();
    const session = fixture.open(100);
    for (let attempt = 1; attempt <= 5; attempt++) {
      fixture.outcome(session, fail(seq, fixture.token(seq)), 100);
      fixture.advance(10);
    }
    // Three ended attempts and the running one.
    expect(fixture.core.job(seq)!.attempts.map(({ number }) => number)).toEqual([3, 4, 5, 6]);
  });
});
