import { describe, expect, it } from 'vitest';
import { COPY_COUNT_VALID_MS, createCore, type Outcome } from '../../../../src/cluster/state/index.js';
import { blob, CoreFixture, complete, fail, MapPayloads, START_WALL } from './fixture.js';

const NOTHING = Buffer.alloc(0);

function withResult(seq: number, token: number, n: number): Outcome {
  return { ...complete(seq, token, ''), resultBlob: blob(n) } as Outcome;
}

describe('a payload outside the log', () => {
  it('is added with its job and released with the record of the job', () => {
    const fixture = new CoreFixture();
    const effects = fixture.do((b) =>
      b.submit('default', fixture.spec({ payload: NOTHING, payloadBlob: blob(1) })),
    );
    expect(effects.of('blob')).toEqual([`blob taken ${blob(1).id} 1000000`]);
    const { seq } = effects.submissions.get(0)!;
    expect(fixture.core.job(seq)!.payloadBlob).toEqual(blob(1));
    expect(fixture.core.job(seq)!.resultBlob).toBeNull();
    expect(Array.from(fixture.core.blobs())).toEqual([blob(1)]);
    expect(fixture.core.blob(blob(1).id)).toEqual(blob(1));
    expect(fixture.core.counts()).toMatchObject({ blobs: 1, blobBytes: 1_000_000 });

    const session = fixture.open(1);
    const ended = fixture.outcome(session, withResult(seq, fixture.token(seq), 2));
    expect(ended.of('blob')).toEqual([`blob taken ${blob(2).id} 1000000`]);
    expect(fixture.core.job(seq)).toMatchObject({
      state: 'succeeded',
      payloadBlob: blob(1),
      resultBlob: blob(2),
    });
    expect(fixture.core.counts()).toMatchObject({ blobs: 2, blobBytes: 2_000_000 });

    const { lines } = fixture.advance(fixture.core.settings.retentionMs);
    expect(lines.filter((line) => line.startsWith('blob'))).toEqual([
      `blob released ${blob(1).id}`,
      `blob released ${blob(2).id}`,
    ]);
    expect(fixture.core.counts()).toMatchObject({ blobs: 0, blobBytes: 0 });
    expect(fixture.core.blob(blob(1).id)).toBeNull();
  });

  it('is kept when a failed job is retried, and released at once when a job without retention ends', () => {
    const fixture = new CoreFixture({ maxAttempts: 1 });
    const session = fixture.open(1);
    const seq = fixture.submit({ payload: NOTHING, payloadBlob: blob(1) });
    fixture.outcome(session, fail(seq, fixture.token(seq)));
    expect(fixture.state(seq)).toBe('failed');
    const { id } = fixture.core.job(seq)!;
    fixture.do((b) => b.retry('default', id));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', payloadBlob: blob(1) });

    const effects = fixture.do((b) =>
      b.submit('default', fixture.spec({ retentionMs: 0, startDeadlineWall: 1, payloadBlob: blob(2) })),
    );
    expect(effects.of('blob')).toEqual([`blob taken ${blob(2).id} 1000000`, `blob released ${blob(2).id}`]);
  });

  it('is recognised in a repeated submission by its content only', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec({ payload: NOTHING, payloadBlob: blob(1) });
    const { seq } = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!;
    const anew = { ...blob(1), id: blob(77).id };
    fixture.proofOf = () => null;
    const again = fixture.do((b) => b.submit('default', { ...spec, payloadBlob: anew }));
    expect(again.submissions.get(0)).toMatchObject({ disposition: 'same-id', seq, refusal: null });
    expect(again.of('blob')).toEqual([]);
    for (const other of [{ ...anew, size: 5 }, { ...anew, digest: Buffer.alloc(32, 9) }, null]) {
      const effects = fixture.do((b) => b.submit('default', { ...spec, payloadBlob: other }));
      expect(effects.submissions.get(0)).toMatchObject({ refusal: 'ID_REUSED', seq: 0 });
    }
  });

  it('is not added by a submission that joins another job', () => {
    const fixture = new CoreFixture();
    fixture.submit({ uniqueKey: 'k' });
    const effects = fixture.do((b) =>
      b.submit('default', fixture.spec({ uniqueKey: 'k', payloadBlob: blob(1) })),
    );
    expect(effects.submissions.get(0)).toMatchObject({ disposition: 'coalesced', refusal: null });
    expect(effects.of('blob')).toEqual([]);
  });

  it('belongs to one job: no other job can refer to it', () => {
    const fixture = new CoreFixture();
    fixture.submit({ payloadBlob: blob(1) });
    expect(fixture.trySubmit({ payloadBlob: blob(1) })).toMatchObject({ refusal: 'INVALID_FIELD', seq: 0 });
    const effects = fixture.do((b) =>
      b.submitAll('default', [
        fixture.spec({ payloadBlob: blob(2) }),
        fixture.spec({ payloadBlob: blob(2) }),
      ]),
    );
    expect(effects.submissions.get(1)).toMatchObject({ refusal: 'INVALID_FIELD' });
    expect(effects.of('blob')).toEqual([]);
  });

  it('rule: blobs - only one job of an all-or-nothing submission can refer to a blob, even if the first job ends at once', () => {
    const fixture = new CoreFixture();
    const late = { uniqueKey: 'k', startDeadlineWall: 1, retentionMs: 1_000 };
    const both = (second: number) => [
      fixture.spec({ ...late, payloadBlob: blob(1) }),
      fixture.spec({ uniqueKey: 'k', payloadBlob: blob(second) }),
    ];
    const refused = fixture.do((b) => b.submitAll('default', both(1)));
    expect(refused.submissions.get(1)).toMatchObject({ refusal: 'INVALID_FIELD', seq: 0 });
    expect(refused.of('blob')).toEqual([]);
    fixture.proofOf = (id) =>
      id === blob(2).id ? null : { configuration: fixture.core.configuration, wall: fixture.wall };
    const uncounted = fixture.do((b) => b.submitAll('default', both(2)));
    expect(uncounted.submissions.get(1)).toMatchObject({ refusal: 'BLOB_UNCOUNTED', seq: 0 });
    fixture.do((b) => b.submitAll('default', both(3)));
    expect(Array.from(fixture.core.blobs(), ({ id }) => id)).toEqual([blob(1).id, blob(3).id]);
    fixture.advance(2_000);
    expect(Array.from(fixture.core.blobs(), ({ id }) => id)).toEqual([blob(3).id]);
    // Throws if the state cannot be restored from a snapshot.
    fixture.replica();
  });

  it('counts against the limit for one blob and the limit for all', () => {
    const fixture = new CoreFixture({ blobBytesMax: 1_000, blobsTotalBytesMax: 2_500 });
    const refused = (n: number, size: number) => fixture.trySubmit({ payloadBlob: blob(n, size) });
    expect(refused(1, 1_001)).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'blobBytesMax' });
    fixture.submit({ payloadBlob: blob(1, 1_000) });
    fixture.submit({ payloadBlob: blob(2, 1_000) });
    expect(refused(3, 501)).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'blobsTotalBytesMax' });
    // Each of the two blobs fits below the limit, but not both.
    const specs = [3, 4].map((n) => fixture.spec({ payloadBlob: blob(n, 300) }));
    const effects = fixture.do((b) => b.submitAll('default', specs));
    expect(effects.submissions.get(1)).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'blobsTotalBytesMax',
    });
    expect(effects.of('blob')).toEqual([]);
    expect(refused(3, 500)).toMatchObject({ refusal: null });
    expect(fixture.core.counts().blobBytes).toBe(2_500);
  });
});

describe('a result outside the log', () => {
  it('is recognised by its content in a repeated outcome', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const seq = fixture.submit();
    const token = fixture.token(seq);
    fixture.outcome(session, withResult(seq, token, 1));
    const revision = fixture.core.appliedIndex;
    const outcome = { ...withResult(seq, token, 1), resultBlob: { ...blob(1), id: blob(9).id } } as Outcome;
    expect(fixture.outcome(session, outcome).outcomes.get(0)).toEqual({ refusal: null, revision });
    expect(fixture.outcome(session, withResult(seq, token, 2)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
    expect(fixture.outcome(session, complete(seq, token, '')).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
    expect(Array.from(fixture.core.blobs(), ({ id }) => id)).toEqual([blob(1).id]);
  });

  it('does not affect the lease if it is refused', () => {
    const fixture = new CoreFixture({ blobBytesMax: 2_000_000, blobsTotalBytesMax: 1_500_000 });
    const session = fixture.open(1);
    const seq = fixture.submit({ payloadBlob: blob(1) });
    const token = fixture.token(seq);
    const refusal = (outcome: Outcome) => fixture.outcome(session, outcome).outcomes.get(0)!.refusal;
    expect(refusal(withResult(seq, token, 2))).toBe('LIMIT_REACHED');
    expect(refusal({ ...withResult(seq, token, 2), resultBlob: blob(2, 2_000_001) } as Outcome)).toBe(
      'LIMIT_REACHED',
    );
    expect(refusal({ ...withResult(seq, token, 2), resultBlob: blob(1, 10) } as Outcome)).toBe(
      'INVALID_FIELD',
    );
    fixture.proofOf = () => null;
    expect(refusal({ ...withResult(seq, token, 2), resultBlob: blob(2, 10) } as Outcome)).toBe(
      'BLOB_UNCOUNTED',
    );
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', token, resultBlob: null });
    expect(refusal(complete(seq, token))).toBeNull();
  });
});

describe('references to blobs', () => {
  it('rule: blobs - a blob is refused if its copies were counted under another membership, too long ago, or not at all', () => {
    const fixture = new CoreFixture();
    const count = { configuration: fixture.core.configuration, wall: fixture.wall };
    fixture.proofOf = () => count;
    fixture.core.setMembers(fixture.core.appliedIndex + 1, null);
    expect(fixture.core.configuration).toBe(fixture.core.appliedIndex);
    expect(fixture.trySubmit({ payloadBlob: blob(1) })).toMatchObject({ refusal: 'BLOB_UNCOUNTED', seq: 0 });
    fixture.proofOf = () => ({ ...count, configuration: fixture.core.configuration });
    fixture.advance(COPY_COUNT_VALID_MS);
    expect(fixture.trySubmit({ payloadBlob: blob(1) }).refusal).toBeNull();
    fixture.advance(1);
    expect(fixture.trySubmit({ payloadBlob: blob(2) })).toMatchObject({ refusal: 'BLOB_UNCOUNTED', seq: 0 });
    fixture.proofOf = () => null;
    expect(fixture.trySubmit({ payloadBlob: blob(3) }).refusal).toBe('BLOB_UNCOUNTED');
  });

  it('a restore that is abandoned at any page leaves no payloads behind', () => {
    const fixture = new CoreFixture();
    for (const size of [10, 600, 9_000]) fixture.submit({ payload: Buffer.alloc(size, 1) });
    fixture.schedule({}, { payload: Buffer.alloc(700, 2) });
    const pages: { key: string; bytes: Uint8Array }[] = [];
    const cursor = fixture.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      pages.push({ key: page.key, bytes: Buffer.from(page.bytes!) });
    }
    const payloads = new MapPayloads();
    const core = createCore({ payloads, clusterName: 'test' });
    let kept = 0;
    for (let count = 0; count < pages.length; count++) {
      const restorer = core.beginRestore();
      for (const { key, bytes } of pages.slice(0, count)) restorer.page(key, bytes);
      const torn = pages[count]!;
      // Pages are truncated by one byte. A page with the payload of a schedule would still be well-formed then, so the test
      // truncates that page within its header.
      const truncated = torn.bytes.subarray(
        0,
        torn.key.startsWith('schedule-payload') ? 4 : torn.bytes.length - 1,
      );
      expect(() => {
        restorer.page(torn.key, truncated);
        restorer.finish();
      }).toThrow();
      kept = Math.max(kept, payloads.count);
      restorer.cancel();
      restorer.cancel();
      expect(payloads.count).toBe(0);
    }
    expect(kept).toBeGreaterThan(2);
    const restorer = core.beginRestore();
    for (const { key, bytes } of pages) restorer.page(key, bytes);
    restorer.finish();
    restorer.cancel();
    expect(payloads.count).toBe(fixture.payloads.count);
    expect(core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('rule: blobs - references, their total size and the membership are the same after a restore', () => {
    const fixture = new CoreFixture();
    fixture.core.setMembers(fixture.core.appliedIndex + 1, Buffer.from('members'));
    const session = fixture.open(1);
    const seq = fixture.submit({ payloadBlob: blob(1, 100) });
    fixture.outcome(session, withResult(seq, fixture.token(seq), 2));
    fixture.submit({ payloadBlob: blob(3, 5) });
    const core = createCore({ payloads: new MapPayloads(), clusterName: 'test' });
    const restorer = core.beginRestore();
    const cursor = fixture.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      restorer.page(page.key, page.bytes!);
    }
    restorer.finish();
    expect(core.stateHash()).toBe(fixture.core.stateHash());
    expect(core.counts()).toMatchObject({ blobs: 3, blobBytes: 1_000_105 });
    expect(core.configuration).toBe(fixture.core.configuration);
    expect(core.job(seq)).toMatchObject({ payloadBlob: blob(1, 100), resultBlob: blob(2) });
    expect(fixture.wall).toBe(START_WALL);
  });
});
