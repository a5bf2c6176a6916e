import { expect, it } from 'vitest';
import { saveCheckpoint } from '../../../../src/cluster/state/commands/reports.js';
import { OTHER_REVISION, updateJob } from '../../../../src/cluster/state/commands/update-job.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import { blob, type CoreFixture, release } from './fixture.js';
import { assigned, idOf, settle, submitKeys, take } from './flow-fixture.js';

type Changes = Partial<Parameters<typeof updateJob>[0]>;
const update = (f: CoreFixture, seq: number, changes: Changes) =>
  run(f, updateJob({ namespace: 'default', id: idOf(f, seq), ifRevision: 0, ...changes }));
const payload = (text: string) => ({ payload: { value: Buffer.from(text) } });

it.each(['----', 'aaaa'])('only a new priority or a later time moves a queued job (keys %s)', (keys) => {
  const f = atRepairLevel();
  submitKeys(f, keys);
  update(f, 1, { delayMs: 100 });
  update(f, 2, { delayMs: 0, priority: 1, ...payload('new') });
  update(f, 4, { priority: 0 });
  for (const one of [restored(f), f]) {
    expect(take(one, 9)).toEqual([4, 2, 3]);
    expect(assigned(one.advance(100))).toEqual([1]);
  }
});

it('runs a job in its backoff now, and postpones one beyond the start deadline that it has met', () => {
  const f = atRepairLevel({ initialBackoffMs: 60_000 }, { ordered: true });
  f.submit({ key: 'a', startDeadlineWall: f.wall + 10 });
  f.submit({ key: 'a' });
  take(f, 9);
  settle(f, 1, failure('down', undefined, true));
  update(f, 1, { delayMs: 0 });
  expect(f.core.job(1)).toMatchObject({ state: 'running', attempt: 2 });
  settle(f, 1, failure('down', undefined, true));
  update(f, 1, { runAtWall: f.wall + 500, priority: 2 });
  expect(assigned(f.advance(499))).toEqual([]);
  expect(assigned(restored(f).advance(1))).toEqual([1]);
});

it('rule: updated job - a repetition of the submission finds it, also after a retry and its deletion', () => {
  const f = atRepairLevel();
  const spec = f.spec({
    contentType: 'a/b',
    metadata: [['k', 'v']],
    uniqueKey: 'u',
    key: 'k',
    traceparent: 't',
  });
  f.submit(spec);
  update(f, 1, payload('x'.repeat(9_000)));
  update(f, 1, { priority: 0 });
  const job = restored(f).core.job(1)!;
  expect(job).toMatchObject({ contentType: 'a/b', metadata: [['k', 'v']], traceparent: 't', priority: 0 });
  expect(job.payload).toHaveLength(9_000);
  const cancel = () => f.do((b) => b.cancel('default', spec.id, '', 0));
  for (const step of [
    cancel,
    () => f.do((b) => b.retry('default', spec.id)),
    cancel,
    () => f.do((b) => b.delete('default', spec.id)),
  ]) {
    step();
    expect(f.trySubmit(spec)).toMatchObject({ disposition: 'same-id', refusal: null });
    expect(f.trySubmit({ ...spec, priority: 2 }).refusal).toBe('ID_REUSED');
  }
});

it('a new payload replaces a blob and deletes the checkpoint', () => {
  const f = atRepairLevel();
  f.submit({ payload: Buffer.alloc(0), payloadBlob: blob(1) });
  take(f, 1);
  run(f, saveCheckpoint({ token: f.token(1), number: 0, contentType: '', value: Buffer.from('row 9') }));
  settle(f, 1, release);
  update(f, 1, { priority: 0 });
  expect(restored(f).core.job(1)).toMatchObject({ payloadBlob: { id: blob(1).id }, checkpoint: {} });
  update(f, 1, payload(''));
  expect(restored(f).core.job(1)).toMatchObject({ payloadBlob: null, checkpoint: undefined });
  expect(f.core.counts().blobs).toBe(0);
});

it('is refused for jobs with a lease, another revision, a large payload, or a purge', () => {
  const f = atRepairLevel({ payloadBytesMax: 1_024, sweepSteps: 16 });
  submitKeys(f, '-'.repeat(200));
  take(f, 1);
  take(f, 1, true);
  for (const seq of [1, 2]) expect(update(f, seq, { priority: 0 }).refusal).toBe('WRONG_STATE');
  const ifRevision = f.core.job(3)!.revision;
  expect(update(f, 3, { ifRevision, priority: 0 }).refusal).toBeNull();
  expect(update(f, 3, { ifRevision, priority: 2 })).toMatchObject({
    refusal: 'WRONG_STATE',
    value: OTHER_REVISION,
  });
  expect(update(f, 3, payload('x'.repeat(1_025))).limit).toBe('payloadBytesMax');
  f.do((b) => b.purge('default', 'f', ['queued']));
  expect(update(f, 200, { priority: 0 }).refusal).toBe('NOT_FOUND');
});
