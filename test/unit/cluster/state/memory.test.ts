import { queryObjects, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { extendJournal } from '../../../../src/cluster/state/commands/steps.js';
import { createCore, encodeEntry, encodeNodeUp } from '../../../../src/cluster/state/index.js';
import { createBodyStore } from '../../../../src/cluster/storage/index.js';
import { restored } from './failure-fixture.js';
import { asFunction, CoreFixture, RecordedEffects, SECRET } from './fixture.js';
import { submitMany } from './flow-fixture.js';
import { atStepLevel } from './group-fixture.js';

const JOBS = 120_000;
const JOBS_PER_ENTRY = 500;

/** Size of the arrays and buffers that are still referenced. */
function bufferBytes(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  collect();
  collect();
  return process.memoryUsage().arrayBuffers;
}

describe('memory', () => {
  /*
   * Nearly all of this memory is in arrays of known size. Bytes for each job:
   * - 88 for the first part of its row (see src/cluster/state/jobs/fields.ts); each further column would add 8
   * - 2 for the number of its row
   * - 2.5 for its share of the other data of its page, which has 256 jobs
   * - 104 for the payload with its header, and 4 for its length
   * - up to 16 in the index of ids, which has slots of 8 bytes and is at least half full
   * The sum is below 218. Up to 1 MiB of the newest chunk of payloads is unused, which adds 9 for each job of this test.
   */
  it('a waiting job takes at most 230 bytes outside the heap, including a payload of 100 bytes', () => {
    const payloads = createBodyStore();
    const core = createCore({ payloads, clusterName: 'test' });
    const fixture = new CoreFixture();
    const before = bufferBytes();
    const apply = (batch: Uint8Array): void => {
      fixture.elapsedUs += 1000;
      core.apply(
        core.appliedIndex + 1,
        encodeEntry(fixture.elapsedUs, fixture.wall, [batch]),
        new RecordedEffects(),
      );
    };
    apply(encodeNodeUp({ name: 'n1', nonce: 1, grpc: 'a:1', http: 'a:2', version: '1' }));
    const payload = Buffer.alloc(100, 1);
    for (let entry = 1; entry <= JOBS / JOBS_PER_ENTRY; entry++) {
      for (let i = 0; i < JOBS_PER_ENTRY; i++) fixture.builder.submit('default', fixture.spec({ payload }));
      apply(fixture.builder.finish(1, entry));
    }
    expect(core.counts().waiting).toBe(JOBS);
    expect((bufferBytes() - before) / JOBS).toBeLessThan(230);
    expect(payloads.bytes).toBe(JOBS * 104);
  });
});

it('a sleeping job holds no objects besides those of its page, also after a restore', () => {
  const count = 10_240;
  const f = atStepLevel();
  const functions = [{ ...asFunction('f'), steps: true as const }];
  const objects = (): number => queryObjects(Object, { format: 'count' });
  const before = objects();
  for (let first = 1; first <= count; first += 512) {
    f.do((b) =>
      b.sessionOpen({
        namespace: 'default',
        name: 'w',
        secretDigest: SECRET,
        resumable: true,
        functions,
        credit: 512,
        reserves: false,
      }),
    );
    submitMany(f, 512, () => ({ payload: Buffer.alloc(0) }));
    f.do((b) => {
      for (let seq = first; seq < first + 512; seq++) {
        const token = f.token(seq);
        const step = {
          kind: 'sleep',
          name: 'rest',
          value: Buffer.alloc(0),
          durationMs: 1e9 + seq,
          signals: null,
          error: null,
        } as const;
        extendJournal({ token, step, cleansUp: false }).encode(b);
        b.outcomes(0, 0, 0, [{ kind: 'suspend', seq, token, steps: ['rest'] }]);
      }
    });
  }
  for (let seconds = 0; seconds < 30; seconds++) f.advance(1_000);
  const other = restored(f);
  const perJob = (objects() - before) / (2 * count);
  expect(perJob).toBeLessThan(0.2);
  expect(f.core.job(777)).toMatchObject({ state: 'scheduled', journal: [{ name: 'rest' }] });
  expect(other.core.job(777)).toEqual(f.core.job(777));
});
