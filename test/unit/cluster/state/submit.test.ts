import { describe, expect, it } from 'vitest';
import { CoreFixture, complete, START_WALL } from './fixture.js';

describe('submit', () => {
  it('queues a job with all its fields', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec({
      payload: Buffer.from('hello'),
      contentType: 'text/plain',
      metadata: [
        ['a', '1'],
        ['b', '2'],
      ],
      traceparent: '00-1-2-3',
      priority: 0,
      uniqueKey: 'key',
      retry: {
        maxAttempts: 2,
        initialBackoffMs: 10,
        maxBackoffMs: 100,
        multiplierPermille: 3000,
        jitterPermille: 0,
      },
      runTimeoutMs: 77,
      startDeadlineWall: fixture.wall + 1000,
      retentionMs: 55,
      foreground: true,
    });
    const effects = fixture.do((b) => b.submit('ns', spec));
    const seq = effects.submissions.get(0)!.seq;
    const job = fixture.core.findJob('ns', spec.id)!;
    expect(job.seq).toBe(seq);
    expect({ ...job, payload: Buffer.from(job.payload).toString() }).toMatchObject({
      id: spec.id,
      namespace: 'ns',
      function: 'f',
      state: 'queued',
      payload: 'hello',
      contentType: 'text/plain',
      metadata: spec.metadata,
      traceparent: '00-1-2-3',
      priority: 0,
      uniqueKey: 'key',
      retry: spec.retry,
      runTimeoutMs: 77,
      startDeadlineWall: spec.startDeadlineWall,
      retentionMs: 55,
      foreground: true,
      attempt: 0,
      createdWall: START_WALL,
      revision: fixture.core.appliedIndex,
    });
    expect(fixture.core.findJob('default', spec.id)).toBeNull();
  });

  it('assigns the job to a waiting worker in the same log entry', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const effects = fixture.do((b) => b.submit('default', fixture.spec()));
    expect(effects.of('assigned')).toEqual([`assigned ${session}/1 job 1 token 1`]);
    expect(effects.of('job')).toEqual(['job 1 accepted', 'job 1 started']);
  });

  it('returns the same job for a repeated id, even after the record of the job was deleted', () => {
    const fixture = new CoreFixture({ retentionMs: 0 });
    const spec = fixture.spec();
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    expect(fixture.do((b) => b.submit('default', spec)).submissions.get(0)).toMatchObject({
      disposition: 'same-id',
      seq,
      refusal: null,
    });
    const session = fixture.open(1);
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    expect(fixture.core.job(seq)).toBeNull();
    expect(fixture.core.endedJob(seq)).toMatchObject({ id: spec.id, state: 'succeeded' });
    expect(fixture.do((b) => b.submit('default', spec)).submissions.get(0)).toMatchObject({
      disposition: 'same-id',
      seq,
      refusal: null,
    });
    const other = { ...spec, payload: Buffer.from('other') };
    expect(fixture.do((b) => b.submit('default', other)).submissions.get(0)!.refusal).toBe('ID_REUSED');
    expect(fixture.do((b) => b.submit('elsewhere', spec)).submissions.get(0)!.refusal).toBe('ID_REUSED');
  });

  it('refuses ids that are older than the dedupe window or far ahead of the clock', () => {
    const fixture = new CoreFixture();
    expect(fixture.trySubmit({ id: fixture.id(fixture.wall - 300_001) }).refusal).toBe('ID_TOO_OLD');
    expect(fixture.trySubmit({ id: fixture.id(fixture.wall - 300_000) }).refusal).toBeNull();
    expect(fixture.trySubmit({ id: fixture.id(fixture.wall + 60_001) }).refusal).toBe('ID_IN_FUTURE');
    expect(fixture.trySubmit({ id: fixture.id(fixture.wall + 60_000) }).refusal).toBeNull();
  });

  it('never runs a job twice, however long its submission is repeated', () => {
    const fixture = new CoreFixture({ retentionMs: 0, dedupeWindowMs: 80_000, dedupeWindowMinMs: 10_000 });
    const session = fixture.open(1);
    const spec = fixture.spec({ id: fixture.id(fixture.wall + 60_000) });
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    let known = 0;
    let old = 0;
    for (let i = 0; i < 40; i++) {
      fixture.advance(5_000);
      const { refusal, disposition } = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!;
      if (refusal === 'ID_TOO_OLD') old++;
      else {
        expect(disposition).toBe('same-id');
        expect(old).toBe(0);
        known++;
      }
    }
    expect(known).toBeGreaterThanOrEqual(28);
    expect(old).toBeGreaterThan(0);
    expect(fixture.core.counts().dedupeEntries).toBe(0);
  });

  it('shortens the dedupe window when dedupeEntriesMax is reached, but not below its minimum', () => {
    const fixture = new CoreFixture({ retentionMs: 0, dedupeEntriesMax: 16, dedupeWindowMinMs: 1_000 });
    const session = fixture.open(1000);
    const first = fixture.spec();
    const run = (spec = fixture.spec()) => {
      const answer = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!;
      if (answer.refusal === null && fixture.state(answer.seq) === 'running') {
        fixture.outcome(session, complete(answer.seq, fixture.token(answer.seq)));
      }
      return answer;
    };
    run(first);
    for (let i = 0; i < 15; i++) expect(run().refusal).toBeNull();
    expect(run()).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'dedupeEntriesMax' });
    expect(run(first)).toMatchObject({ disposition: 'same-id', refusal: null });
    fixture.advance(1_001);
    expect(run().refusal).toBeNull();
    expect(run(first).refusal).toBe('ID_TOO_OLD');
    expect(fixture.core.counts().dedupeEntries).toBeLessThanOrEqual(16);
  });

  it('joins a live job with the same unique key, and returns that job for a repetition even after it has ended', () => {
    const fixture = new CoreFixture({ retentionMs: 0 });
    const seq = fixture.submit({ uniqueKey: 'k' });
    const second = fixture.spec({ uniqueKey: 'k', payload: Buffer.from('ignored') });
    const submit = () => fixture.do((b) => b.submit('default', second)).submissions.get(0)!;
    expect(submit()).toMatchObject({ disposition: 'coalesced', seq });
    expect(fixture.submit({ uniqueKey: 'k', function: 'g' })).not.toBe(seq);
    const session = fixture.open(1);
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    expect(submit()).toMatchObject({ disposition: 'coalesced', seq });
    expect(fixture.submit({ uniqueKey: 'k' })).not.toBe(seq);
    expect(fixture.core.queue('default', 'f')!.totals).toMatchObject({ submitted: 2, coalesced: 1 });
  });

  it('waits for run_at and delay by the wall clock', () => {
    const fixture = new CoreFixture();
    const a = fixture.submit({ runAtWall: fixture.wall + 500 });
    const b = fixture.submit({ delayMs: 400 });
    expect([fixture.state(a), fixture.state(b)]).toEqual(['scheduled', 'scheduled']);
    expect(fixture.core.nextDue().wall).toBe(fixture.wall + 400);
    fixture.advanceElapsed(10_000);
    expect(fixture.state(b)).toBe('scheduled');
    expect(fixture.advance(450).of('job')).toEqual([`job ${b} queued`]);
    fixture.advance(50);
    expect(fixture.state(a)).toBe('queued');
    const session = fixture.open(2);
    expect(fixture.core.heldTokens(session).map((token) => fixture.core.seqOfToken(token))).toEqual([b, a]);
  });

  it('expires a job that is not started before its deadline', () => {
    const fixture = new CoreFixture();
    const waiting = fixture.submit({ startDeadlineWall: fixture.wall + 100 });
    const scheduled = fixture.submit({
      startDeadlineWall: fixture.wall + 100,
      runAtWall: fixture.wall + 200,
    });
    const late = fixture.submit({ startDeadlineWall: fixture.wall - 1 });
    expect(fixture.state(late)).toBe('expired');
    fixture.advance(100);
    expect([fixture.state(waiting), fixture.state(scheduled)]).toEqual(['expired', 'expired']);
    expect(fixture.core.job(waiting)!.error!.code).toBe('EXPIRED');
    const started = fixture.submit({ startDeadlineWall: fixture.wall + 100 });
    fixture.open(1);
    fixture.advance(200);
    expect(fixture.state(started)).toBe('running');
  });

  it('reports the limit that is reached', () => {
    const fixture = new CoreFixture({
      jobsMax: 3,
      jobsPerFunctionMax: 2,
      functionsMax: 2,
      payloadBytesMax: 10,
    });
    fixture.submit();
    fixture.submit();
    expect(fixture.trySubmit()).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'jobsPerFunctionMax',
      seq: 0,
    });
    expect(fixture.trySubmit({ function: 'g', payload: Buffer.alloc(11) }).limit).toBe('payloadBytesMax');
    fixture.submit({ function: 'g', payload: Buffer.alloc(10) });
    expect(fixture.trySubmit({ function: 'g' }).limit).toBe('jobsMax');
    expect(fixture.trySubmit({ function: 'h' }).limit).toBe('functionsMax');
    expect(fixture.core.counts()).toMatchObject({ jobs: 3, functions: 2 });
  });
});

describe('submitAll', () => {
  it('accepts all jobs or none', () => {
    const fixture = new CoreFixture({ jobsPerFunctionMax: 2 });
    const three = [fixture.spec(), fixture.spec(), fixture.spec()];
    const refused = fixture.do((b) => b.submitAll('default', three)).submissions;
    expect(Array.from(refused.values(), ({ seq, limit }) => [seq, limit])).toEqual([
      [0, ''],
      [0, ''],
      [0, 'jobsPerFunctionMax'],
    ]);
    expect(fixture.core.counts().jobs).toBe(0);
    expect(fixture.core.counts().functions).toBe(0);
    const done = fixture.do((b) => b.submitAll('default', three.slice(0, 2))).submissions;
    expect(Array.from(done.values(), ({ seq }) => seq)).toEqual([1, 2]);
    // A repetition counts as accepted.
    const again = fixture.do((b) => b.submitAll('default', three.slice(0, 2))).submissions;
    expect(Array.from(again.values(), ({ disposition }) => disposition)).toEqual(['same-id', 'same-id']);
  });

  it('treats the same id within a batch as a repetition, and coalesces jobs of the batch that have the same unique key', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec();
    const keyed = [fixture.spec({ uniqueKey: 'k' }), fixture.spec({ uniqueKey: 'k' })];
    const effects = fixture.do((b) => b.submitAll('default', [spec, spec, ...keyed]));
    expect(Array.from(effects.submissions.values(), ({ disposition, seq }) => [disposition, seq])).toEqual([
      ['created', 1],
      ['same-id', 1],
      ['created', 2],
      ['coalesced', 2],
    ]);
    const reused = fixture.do((b) => b.submitAll('default', [fixture.spec(), { ...spec, priority: 0 }]));
    expect(Array.from(reused.submissions.values(), ({ refusal }) => refusal)).toEqual([null, 'ID_REUSED']);
    expect(fixture.core.counts().jobs).toBe(2);
  });

  it('accepts a job with the unique key of an earlier one that expired at once', () => {
    const fixture = new CoreFixture({ jobsMax: 2 });
    const batch = (late: number) =>
      [0, 1, 2].map((i) => fixture.spec({ uniqueKey: 'k', startDeadlineWall: i < late ? 1 : 0 }));
    const refused = fixture.do((b) => b.submitAll('default', batch(2))).submissions;
    expect(Array.from(refused.values(), ({ seq, limit }) => [seq, limit])).toEqual([
      [0, ''],
      [0, ''],
      [0, 'jobsMax'],
    ]);
    const done = fixture.do((b) => b.submitAll('default', batch(1))).submissions;
    expect(Array.from(done.values(), ({ disposition, seq }) => [disposition, seq])).toEqual([
      ['created', 1],
      ['created', 2],
      ['coalesced', 2],
    ]);
    // Throws if the state cannot be restored from a snapshot.
    fixture.replica();
  });
});
