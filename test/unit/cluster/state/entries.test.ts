import { describe, expect, it } from 'vitest';
import {
  encodeEntry,
  encodeNodeUp,
  readBatchHead,
  UnknownCommandError,
} from '../../../../src/cluster/state/index.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { CoreFixture, RecordedEffects } from './fixture.js';
import { createTestBuilder, type TestBuilder } from './test-builder.js';

describe('entries and batches', () => {
  it('can be identified by their head without being applied', () => {
    const builder = createTestBuilder();
    builder.nodeDown(3);
    expect(readBatchHead(builder.finish(7, 9))).toEqual({ nodeUp: false, incarnation: 7, number: 9 });
    const up = encodeNodeUp({ name: 'n', nonce: 1, grpc: '', http: '', version: '' });
    expect(readBatchHead(up).nodeUp).toBe(true);
    expect(() => readBatchHead(Buffer.from([9, 1]))).toThrow(UnknownCommandError);
    expect(() => readBatchHead(Buffer.from([1, 1, 0]))).toThrow(MalformedBytesError);
  });

  it('share one header between consecutive submissions to a function', () => {
    const fixture = new CoreFixture();
    const length = (functions: readonly string[]) => {
      const builder = createTestBuilder();
      for (const fn of functions) builder.submit('default', fixture.spec({ function: fn }));
      return builder.finish(1, 1).length;
    };
    const same = length(['long-function-name', 'long-function-name', 'long-function-name']);
    const mixed = length(['long-function-name', 'some-other-names-x', 'long-function-name']);
    expect(mixed - same).toBe(2 * (1 + 4 + 'default'.length + 4 + 'long-function-name'.length + 4));
  });

  it('contain nothing that was written between mark() and rewind(), not even part of a command', () => {
    const fixture = new CoreFixture();
    const [first, second, other] = [
      fixture.spec(),
      fixture.spec(),
      fixture.spec({ function: 'other', uniqueKey: 'u' }),
    ];
    const batchWith = (mistake: (builder: TestBuilder) => void): Buffer => {
      const builder = createTestBuilder();
      builder.submit('default', first);
      builder.mark();
      try {
        mistake(builder);
      } catch {
        builder.rewind();
      }
      expect(builder.positions).toBe(1);
      builder.submit('default', second);
      builder.submit('default', other);
      return builder.finish(1, 1);
    };
    const plain = batchWith(() => {});
    const mistakes: ((builder: TestBuilder) => void)[] = [
      (builder) => builder.submit('default', { ...second, id: 'no id' }),
      (builder) => builder.submit('default', { ...other, id: 'no id' }),
      (builder) => builder.submitAll('default', [second, { ...second, id: 'no id' }]),
      (builder) => {
        builder.submit('default', second);
        builder.submit('else', { ...other, uniqueKey: 'v' });
        throw new Error('too late');
      },
      (builder) => builder.sessionAttach(1, Buffer.alloc(3), [1]),
    ];
    for (const mistake of mistakes) expect(batchWith(mistake)).toEqual(plain);
  });

  it('rule: replicated inputs - unknown versions, batches and commands are refused, and so are truncated or oversized ones', () => {
    const fixture = new CoreFixture();
    const builder = createTestBuilder();
    builder.submit('default', fixture.spec());
    const batch = builder.finish(1, 1);
    const entry = encodeEntry(1, 1, [batch]);
    const apply = (bytes: Uint8Array) => () => {
      const fresh = new CoreFixture();
      fresh.core.apply(fresh.core.appliedIndex + 1, bytes, new RecordedEffects());
    };
    expect(apply(entry)).not.toThrow();
    for (let cut = 1; cut < entry.length; cut++) {
      expect(apply(entry.subarray(0, cut)), `cut at ${cut}`).toThrow(MalformedBytesError);
    }
    expect(apply(Buffer.concat([entry, Buffer.from([0])]))).toThrow(MalformedBytesError);
    const version = Buffer.from(entry);
    version[0] = 2;
    expect(apply(version)).toThrow(UnknownCommandError);
    const command = Buffer.from(batch);
    command[22] = 200;
    expect(apply(encodeEntry(1, 1, [command]))).toThrow(UnknownCommandError);
  });

  it('must be applied in the order of the log', () => {
    const fixture = new CoreFixture();
    const tick = encodeEntry(1, 1, []);
    expect(() => fixture.core.apply(fixture.core.appliedIndex, tick, new RecordedEffects())).toThrow(
      'in order',
    );
    fixture.core.skip(10);
    expect(fixture.core.appliedIndex).toBe(10);
    fixture.core.setMembers(11, Buffer.from('members'));
    expect(Buffer.from(fixture.core.members).toString()).toBe('members');
    fixture.core.apply(12, tick, new RecordedEffects());
    expect(fixture.core.appliedIndex).toBe(12);
  });

  it('never move a clock back', () => {
    const fixture = new CoreFixture();
    const { elapsedUs, wall } = fixture;
    fixture.elapsedUs -= 500;
    fixture.wall -= 500;
    fixture.apply([]);
    expect([fixture.core.elapsedUs, fixture.core.wall]).toEqual([elapsedUs, wall]);
  });

  it('can be overwritten after they were applied, without changing the state', () => {
    const fixture = new CoreFixture();
    const builder = createTestBuilder();
    const spec = fixture.spec({ payload: Buffer.from('precious'), uniqueKey: 'key' });
    builder.submit('default', spec);
    const entry = encodeEntry(fixture.elapsedUs, fixture.wall, [builder.finish(1, 1)]);
    fixture.core.apply(fixture.core.appliedIndex + 1, entry, new RecordedEffects());
    entry.fill(0);
    const job = fixture.core.findJob('default', spec.id)!;
    expect(Buffer.from(job.payload).toString()).toBe('precious');
    expect(job.uniqueKey).toBe('key');
  });
});
