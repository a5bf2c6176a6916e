import { describe, expect, it } from 'vitest';
import {
  type Core,
  createCore,
  type JobView,
  type ScheduleView,
} from '../../../../src/cluster/state/index.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { blob, CoreFixture, complete, MapPayloads, START_WALL, withOldLevels } from './fixture.js';

/**
 * Goal: a schedule creates one job for each of its minutes, unless a limit or a unique key prevents it. All replicas create the
 * same jobs.
 */
const MINUTE = 60_000;
/** Start of the first full minute of a test, wall ms. */
const FIRST = Math.ceil(START_WALL / MINUTE) * MINUTE;

function jobs(core: Core, namespace = 'default'): readonly JobView[] {
  const all = { function: '', states: [], uniqueKey: '', pageSize: 10_000, after: 0, budget: 1_000_000 };
  return core.listJobs({ namespace, ...all }).jobs;
}

function schedules(core: Core, namespace: string | null = 'default'): readonly ScheduleView[] {
  return core.listSchedules({ namespace, pageSize: 10_000, after: 0, budget: 100_000 }).schedules;
}

/** Timestamp in the id, wall ms. */
function timeOf(id: string): number {
  return [...id.slice(0, 10)].reduce(
    (time, letter) => time * 32 + '0123456789ABCDEFGHJKMNPQRSTVWXYZ'.indexOf(letter),
    0,
  );
}

function pagesOf(core: Core): { key: string; version: number; bytes: Uint8Array }[] {
  const cursor = core.beginSnapshot();
  const pages = [];
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    pages.push({ key: page.key, version: page.version, bytes: page.bytes! });
  }
  return pages;
}

function restored(pages: readonly { key: string; bytes: Uint8Array }[]): {
  core: Core;
  payloads: MapPayloads;
} {
  const payloads = new MapPayloads();
  const core = createCore({ payloads, clusterName: 'test' });
  const restorer = core.beginRestore();
  for (const { key, bytes } of pages) restorer.page(key, bytes);
  restorer.finish();
  return { core, payloads };
}

/** The payload as text, which is compared faster. */
function plain(schedule: ScheduleView): unknown {
  return { ...schedule, payload: Buffer.from(schedule.payload).toString('latin1') };
}

describe('a schedule', () => {
  it('is stored with all its fields', () => {
    const fixture = new CoreFixture();
    const before = fixture.submit();
    const spec = {
      payload: Buffer.from('report'),
      contentType: 'text/plain',
      metadata: [['k', 'v']] as [string, string][],
      priority: 2 as const,
      uniqueKey: 'u',
      retry: {
        maxAttempts: 7,
        initialBackoffMs: 1,
        maxBackoffMs: 2,
        multiplierPermille: 3_000,
        jitterPermille: 4,
      },
      runTimeoutMs: 5_000,
      retentionMs: 6_000,
      traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    };
    const seq = fixture.schedule({ minute: '15' }, spec);
    expect(seq).toBe(before + 1);
    expect(fixture.submit()).toBe(seq + 1);
    const view = fixture.core.schedule(seq)!;
    expect(view).toMatchObject({
      ...spec,
      function: 'f',
      namespace: 'default',
      createdWall: START_WALL,
      lastWall: 0,
      fired: 0,
      coalesced: 0,
      skipped: 0,
      skippedBy: '',
    });
    expect(view.nextWall).toBe(Date.UTC(2023, 10, 14, 22, 15));
    expect(fixture.core.findSchedule('default', view.id)).toEqual(view);
    expect(fixture.core.findSchedule('other', view.id)).toBeNull();
    expect(fixture.core.job(seq)).toBeNull();
    expect(fixture.core.counts().schedules).toBe(1);
    expect(fixture.core.nextDue().wall).toBeLessThanOrEqual(view.nextWall);
  });

  it('submits an ordinary job when it is due, with an id derived from the minute and its own id', () => {
    const fixture = new CoreFixture();
    const worker = fixture.open(1);
    const seq = fixture.schedule({}, { payload: Buffer.from('x'), contentType: 'text/plain', priority: 0 });
    const { id } = fixture.core.schedule(seq)!;
    fixture.advance(FIRST - START_WALL - 1);
    expect(jobs(fixture.core)).toHaveLength(0);
    const effects = fixture.advance(1);
    const [job] = jobs(fixture.core);
    expect(effects.of(`assigned ${worker}`)).toHaveLength(1);
    expect(effects.of('submitted')).toEqual([]);
    expect(job).toMatchObject({
      function: 'f',
      state: 'running',
      priority: 0,
      contentType: 'text/plain',
      foreground: false,
      createdWall: FIRST,
      retentionMs: -1,
    });
    expect(Buffer.from(job!.payload).toString()).toBe('x');
    expect(timeOf(job!.id)).toBe(FIRST);
    expect(job!.id.slice(10)).toBe(id.slice(10));
    expect(fixture.core.schedule(seq)).toMatchObject({ lastWall: FIRST, nextWall: FIRST + MINUTE, fired: 1 });
    expect(fixture.core.counts().firings).toEqual({ created: 1, coalesced: 0, skipped: 0 });
  });

  it('submits jobs without a payload if it has none', () => {
    const fixture = new CoreFixture();
    fixture.schedule({}, { payload: Buffer.alloc(0) });
    fixture.advance(MINUTE);
    expect(jobs(fixture.core)[0]!.payload).toHaveLength(0);
  });

  it('fires for every due minute exactly once, however time passes', () => {
    const fixture = new CoreFixture({ retentionMs: 86_400_000 });
    fixture.schedule();
    fixture.schedule({ minute: '20' }, { function: 'g' });
    for (let i = 0; i < 600; i++) fixture.advance(7_001);
    const minutes = Math.floor((fixture.wall - FIRST) / MINUTE) + 1;
    const times = (fn: string): number[] =>
      jobs(fixture.core)
        .filter((job) => job.function === fn)
        .map((job) => timeOf(job.id));
    expect(times('f')).toEqual(Array.from({ length: minutes }, (_, i) => FIRST + i * MINUTE));
    expect(times('g')).toEqual([Date.UTC(2023, 10, 14, 22, 20), Date.UTC(2023, 10, 14, 23, 20)]);
  });

  it('creates only the last job if several minutes pass at once', () => {
    const fixture = new CoreFixture();
    const seq = fixture.schedule({ minute: '30' });
    fixture.advance(5 * 3_600_000);
    expect(jobs(fixture.core).map((job) => timeOf(job.id))).toEqual([Date.UTC(2023, 10, 15, 2, 30)]);
    expect(fixture.core.schedule(seq)).toMatchObject({
      fired: 1,
      lastWall: Date.UTC(2023, 10, 15, 2, 30),
      nextWall: Date.UTC(2023, 10, 15, 3, 30),
    });
  });

  it('fires by the wall clock only', () => {
    const fixture = new CoreFixture();
    fixture.schedule();
    fixture.advanceElapsed(3_600_000);
    expect(jobs(fixture.core)).toHaveLength(0);
  });

  it('joins the job of the previous minute if the schedule has a unique key and that job has not ended', () => {
    const fixture = new CoreFixture();
    const seq = fixture.schedule({}, { uniqueKey: 'one' });
    fixture.advance(MINUTE);
    fixture.advance(MINUTE);
    expect(fixture.core.schedule(seq)).toMatchObject({ fired: 1, coalesced: 1 });
    const worker = fixture.open(1);
    const [job] = jobs(fixture.core);
    fixture.outcome(worker, complete(job!.seq, fixture.token(job!.seq)));
    fixture.advance(MINUTE);
    expect(fixture.core.schedule(seq)).toMatchObject({ fired: 2, coalesced: 1 });
    expect(fixture.core.queue('default', 'f')!.totals).toMatchObject({ submitted: 2, coalesced: 1 });
    expect(fixture.core.counts().firings).toEqual({ created: 2, coalesced: 1, skipped: 0 });
  });

  it('counts firings that a limit refuses as skipped, and does not repeat them', () => {
    const fixture = new CoreFixture({ jobsPerFunctionMax: 1, functionsMax: 2 });
    fixture.submit({ function: 'full' });
    const full = fixture.schedule({}, { function: 'full' });
    const fine = fixture.schedule({}, { function: 'new' });
    const none = fixture.schedule({}, { function: 'one too many' });
    fixture.advance(FIRST - START_WALL);
    expect(fixture.core.schedule(full)).toMatchObject({
      fired: 0,
      skipped: 1,
      skippedBy: 'jobsPerFunctionMax',
    });
    expect(fixture.core.schedule(fine)).toMatchObject({ fired: 1, skipped: 0 });
    expect(fixture.core.schedule(none)).toMatchObject({ fired: 0, skipped: 1, skippedBy: 'functionsMax' });
    expect(fixture.core.schedule(full)!.lastWall).toBe(FIRST);
    fixture.do((b) => b.purge('default', 'full', ['queued']));
    fixture.advance(MINUTE - 1);
    expect(jobs(fixture.core).filter((job) => job.function === 'full')).toHaveLength(0);
    fixture.advance(1);
    expect(fixture.core.schedule(full)).toMatchObject({
      fired: 1,
      skipped: 1,
      skippedBy: 'jobsPerFunctionMax',
    });
    expect(fixture.core.counts().firings).toEqual({ created: 2, coalesced: 0, skipped: 4 });
  });

  it('never treats the job of a client as its own', () => {
    const fixture = new CoreFixture();
    const seq = fixture.schedule();
    const { id } = fixture.core.schedule(seq)!;
    const taken = fixture.id(FIRST).slice(0, 10) + id.slice(10);
    fixture.submit({ id: taken });
    fixture.advance(MINUTE);
    expect(fixture.core.schedule(seq)).toMatchObject({ fired: 0, skipped: 1, skippedBy: 'ID_REUSED' });
    expect(jobs(fixture.core)).toHaveLength(1);
  });

  it('creates at most one job per minute, even if the id of its job is no longer remembered', () => {
    const fixture = new CoreFixture({ retentionMs: 0, dedupeWindowMs: 1_000, dedupeWindowMinMs: 1_000 });
    const worker = fixture.open(100);
    const seq = fixture.schedule({ minute: '0' });
    fixture.advance(3_600_000);
    const [job] = jobs(fixture.core);
    fixture.outcome(worker, complete(job!.seq, fixture.token(job!.seq)));
    fixture.advance(MINUTE);
    fixture.advance(MINUTE);
    expect(fixture.core.counts()).toMatchObject({ jobs: 0, dedupeEntries: 0 });
    expect(fixture.core.schedule(seq)!.fired).toBe(1);
  });
});

/** `value` in the answer: 0 if the schedule was created, 1 if its id was known, 2 if it was coalesced by its unique key. */
describe('creating a schedule', () => {
  it('with a known id returns the existing schedule, or ID_REUSED if the content differs', () => {
    const fixture = new CoreFixture();
    const id = fixture.id();
    const first = fixture.trySchedule({ minute: '1' }, { id });
    expect(first).toMatchObject({ refusal: null, value: 0 });
    expect(fixture.trySchedule({ minute: '1' }, { id })).toMatchObject({ value: 1, seq: first.seq });
    for (const [calendar, changes] of [
      [{ minute: '2' }, { id }],
      [{ minute: '1' }, { id, function: 'g' }],
      [{ minute: '1' }, { id, payload: Buffer.from('other') }],
    ] as const) {
      expect(fixture.trySchedule(calendar, changes).refusal).toBe('ID_REUSED');
    }
    // An id with the same random part is refused too, because the jobs of both schedules would get the same ids.
    const sameTail = fixture.id(START_WALL - 1).slice(0, 10) + id.slice(10);
    expect(fixture.trySchedule({ minute: '2' }, { id: sameTail }).refusal).toBe('ID_REUSED');
    expect(schedules(fixture.core)).toHaveLength(1);
  });

  it('returns the existing schedule unchanged if function and unique key are the same', () => {
    const fixture = new CoreFixture();
    const first = fixture.schedule({ minute: '1' }, { uniqueKey: 'k' });
    const id = fixture.id();
    const again = () =>
      fixture.trySchedule({ minute: '2' }, { id, uniqueKey: 'k', payload: Buffer.from('new') });
    expect(again()).toMatchObject({ refusal: null, value: 2, seq: first });
    // The request is repeated, as after a lost answer.
    expect(again()).toMatchObject({ refusal: null, value: 2, seq: first });
    expect(fixture.trySchedule({ minute: '2' }, { id, uniqueKey: 'other' }).refusal).toBe('ID_REUSED');
    expect(Buffer.from(fixture.core.schedule(first)!.payload).toString()).toBe('payload');
    expect(fixture.trySchedule({}, { uniqueKey: 'k', function: 'g' }).value).toBe(0);
    expect(fixture.trySchedule({}, { uniqueKey: 'k' }, 'other').value).toBe(0);
    expect(fixture.trySchedule({}, { uniqueKey: '' }).value).toBe(0);
    expect(fixture.trySchedule({}, { uniqueKey: '' }).value).toBe(0);
    expect(schedules(fixture.core, null)).toHaveLength(5);
  });

  it('is refused because of limits, its id, or a calendar without future minutes', () => {
    const fixture = new CoreFixture({ schedulesMax: 1, payloadBytesMax: 10 });
    expect(fixture.trySchedule({}, { payload: Buffer.alloc(11) })).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'payloadBytesMax',
    });
    expect(fixture.trySchedule({}, { id: fixture.id(START_WALL + 61_000) }).refusal).toBe('ID_IN_FUTURE');
    expect(fixture.trySchedule({}, { id: fixture.id(START_WALL - 301_000) }).refusal).toBe('ID_TOO_OLD');
    const never = {
      minutesLow: 1,
      minutesHigh: 0,
      hours: 1,
      daysOfMonth: 2 ** 31,
      months: 4,
      daysOfWeek: 127,
    };
    const refused = fixture.do((b) => b.scheduleCreate('default', { job: fixture.spec(), calendar: never }));
    expect(refused.results.get(0)!.refusal).toBe('INVALID_FIELD');
    // A blob belongs to one job, so a schedule cannot refer to one.
    expect(fixture.trySchedule({}, { payloadBlob: blob(1, 10) }).refusal).toBe('INVALID_FIELD');
    fixture.schedule({}, { uniqueKey: 'k', payload: Buffer.alloc(10) });
    expect(fixture.trySchedule({}, { payload: Buffer.alloc(1) })).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'schedulesMax',
      limitValue: 1,
    });
    // A request that is coalesced with an existing schedule does not count against the limit.
    expect(fixture.trySchedule({}, { uniqueKey: 'k', payload: Buffer.alloc(1) })).toMatchObject({ value: 2 });
    expect(fixture.payloads.count).toBe(1);
  });
});

describe('deleting a schedule', () => {
  it('stops it and keeps its jobs', () => {
    const fixture = new CoreFixture();
    const seq = fixture.schedule();
    const { id } = fixture.core.schedule(seq)!;
    fixture.advance(MINUTE);
    const wrong = fixture.do((b) => b.scheduleDelete('other', id)).results.get(0)!;
    expect(wrong.refusal).toBe('NOT_FOUND');
    expect(fixture.do((b) => b.scheduleDelete('default', id)).results.get(0)).toMatchObject({
      refusal: null,
      seq,
    });
    fixture.advance(10 * MINUTE);
    expect(jobs(fixture.core)).toHaveLength(1);
    expect(fixture.core.schedule(seq)).toBeNull();
    expect(fixture.core.counts().schedules).toBe(0);
    expect(fixture.do((b) => b.scheduleDelete('default', id)).results.get(0)!.refusal).toBe('NOT_FOUND');
    expect(fixture.do((b) => b.scheduleDelete('default', 'no ulid')).results.get(0)!.refusal).toBe(
      'NOT_FOUND',
    );
  });

  it('is final: a late repetition of the creation does not create it again', () => {
    const fixture = new CoreFixture();
    const id = fixture.id();
    const create = () => fixture.trySchedule({ minute: '1' }, { id, uniqueKey: 'k' });
    const { seq } = create();
    fixture.do((b) => b.scheduleDelete('default', id));
    expect(create()).toMatchObject({ refusal: null, value: 1, seq });
    expect(fixture.trySubmit({ id, uniqueKey: 'k' }).refusal).toBe('ID_REUSED');
    fixture.advance(10 * MINUTE);
    fixture.advance(10 * MINUTE);
    expect(create().refusal).toBe('ID_TOO_OLD');
    expect(fixture.core.counts().schedules).toBe(0);
    // The unique key can be used again.
    expect(fixture.trySchedule({}, { uniqueKey: 'k' }).value).toBe(0);
  });

  it('leaves no page, payload, timer or tombstone behind', () => {
    const fixture = new CoreFixture();
    for (let i = 0; i < 300; i++) {
      fixture.schedule(
        { minute: String(i % 60), hour: '3' },
        { payload: Buffer.alloc(i * 10), uniqueKey: `k${i}` },
      );
    }
    expect(fixture.payloads.count).toBe(299);
    for (const { id } of schedules(fixture.core)) fixture.do((b) => b.scheduleDelete('default', id));
    fixture.advance(20 * MINUTE);
    fixture.advance(20 * MINUTE);
    expect(fixture.core.counts()).toMatchObject({ schedules: 0, payloadBytes: 0, dedupeEntries: 0 });
    expect([...fixture.core.pageHashes().keys()].sort()).toEqual(['dedupe', 'meta', 'nodes']);
    expect(fixture.core.nextDue()).toMatchObject({
      wall: Number.POSITIVE_INFINITY,
      expiryWall: Number.POSITIVE_INFINITY,
    });
  });
});

describe('a list of schedules', () => {
  it('covers one or all namespaces, and is complete even if each call may examine only a few records', () => {
    const fixture = new CoreFixture();
    const seqs: number[] = [];
    for (let i = 0; i < 400; i++) {
      seqs.push(fixture.trySchedule({}, {}, i % 4 === 0 ? 'other' : 'default').seq);
      fixture.submit();
    }
    const ids = new Map(schedules(fixture.core, null).map(({ seq, id }) => [seq, id]));
    const gone = new Set(seqs.filter((_, i) => i % 3 === 0));
    for (const seq of gone) {
      fixture.do((b) => b.scheduleDelete(seqs.indexOf(seq) % 4 === 0 ? 'other' : 'default', ids.get(seq)!));
    }
    const left = seqs.filter((seq) => !gone.has(seq));
    expect(schedules(fixture.core, null).map(({ seq }) => seq)).toEqual(left);
    const others = left.filter((seq) => seqs.indexOf(seq) % 4 === 0);
    expect(schedules(fixture.core, 'other').map(({ seq }) => seq)).toEqual(others);
    const paged: number[] = [];
    let after = 0;
    do {
      const page = fixture.core.listSchedules({ namespace: 'other', pageSize: 5, after, budget: 7 });
      expect(page.schedules.length).toBeLessThanOrEqual(5);
      paged.push(...page.schedules.map(({ seq }) => seq));
      after = page.next;
    } while (after !== 0);
    expect(paged).toEqual(others);
  });
});

describe('many schedules that are due at once', () => {
  it('rule: bounded apply - fire with the following entries, in the order of their seqs', () => {
    withOldLevels();
    const fixture = new CoreFixture({ sweepSteps: 10 });
    const seqs = Array.from({ length: 95 }, () => fixture.schedule());
    fixture.elapsedUs += MINUTE * 1000;
    fixture.wall += MINUTE;
    const firings: number[] = [];
    while (firings.length < 10) {
      fixture.apply([]);
      firings.push(fixture.core.counts().firings.created);
      if (!fixture.core.nextDue().hasWork) break;
    }
    expect(firings).toEqual([10, 20, 30, 40, 50, 60, 70, 80, 90, 95]);
    const made = jobs(fixture.core).map((job) => job.id.slice(10));
    expect(made).toEqual(seqs.map((seq) => fixture.core.schedule(seq)!.id.slice(10)));
  });
});

describe('snapshots of schedules', () => {
  const busy = (): CoreFixture => {
    const fixture = new CoreFixture();
    for (let i = 0; i < 300; i++) {
      fixture.schedule(i % 2 === 0 ? {} : { minute: String(i % 60) }, {
        payload: Buffer.alloc([0, 10, 600, 9_000, 100_000][i % 5]!, i),
        uniqueKey: i % 3 === 0 ? `k${i}` : '',
      });
    }
    fixture.advance(3 * MINUTE);
    return fixture;
  };

  it('restore everything at any time, with the same effects afterwards', () => {
    const fixture = busy();
    const { core, payloads } = restored(pagesOf(fixture.core));
    expect(core.stateHash()).toBe(fixture.core.stateHash());
    expect(payloads.count).toBe(fixture.payloads.count);
    expect(core.counts()).toEqual(fixture.core.counts());
    expect(core.nextDue()).toEqual(fixture.core.nextDue());
    expect(schedules(core).map(plain)).toEqual(schedules(fixture.core).map(plain));
    const other = new CoreFixture();
    Object.assign(other, { core, payloads, wall: fixture.wall, elapsedUs: fixture.elapsedUs });
    other.useNode(fixture.incarnation);
    const id = fixture.id(fixture.wall + 10 * MINUTE);
    for (const one of [fixture, other]) {
      for (let i = 0; i < 30; i++) one.advance(20_000);
      // Both cores find schedules by unique key and by id.
      expect(one.trySchedule({}, { id, uniqueKey: 'k0' }).value).toBe(2);
      one.do((b) => b.scheduleDelete('default', schedules(one.core)[7]!.id));
    }
    expect(core.stateHash()).toBe(fixture.core.stateHash());
    expect(jobs(core).map(({ id }) => id)).toEqual(jobs(fixture.core).map(({ id }) => id));
  });

  it('do not change while schedules fire and are deleted', () => {
    const fixture = busy();
    const hash = fixture.core.stateHash();
    const cursor = fixture.core.beginSnapshot();
    const pages: { key: string; bytes: Uint8Array }[] = [];
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      pages.push({ key: page.key, bytes: page.bytes! });
      const [first] = schedules(fixture.core);
      if (first !== undefined) fixture.do((b) => b.scheduleDelete('default', first.id));
      fixture.advance(10_000);
    }
    expect(fixture.core.stateHash()).not.toBe(hash);
    expect(restored(pages).core.stateHash()).toBe(hash);
  });

  it('rule: snapshots - a firing does not write the payload again', () => {
    const fixture = new CoreFixture();
    fixture.schedule({}, { payload: Buffer.alloc(100_000) });
    const before = new Map(pagesOf(fixture.core).map(({ key, version }) => [key, version]));
    fixture.advance(MINUTE);
    const changed = pagesOf(fixture.core).filter(({ key, version }) => before.get(key) !== version);
    expect(changed.map(({ key }) => key)).toContain('schedules/0');
    expect(changed.map(({ key }) => key).filter((key) => key.startsWith('schedule-payload/'))).toEqual([]);
  });

  it('are refused if a payload is missing, superfluous or duplicated', () => {
    const fixture = busy();
    const pages = pagesOf(fixture.core);
    const payload = pages.find(({ key }) => key.startsWith('schedule-payload/'))!;
    expect(() => restored(pages.filter((page) => page !== payload))).toThrow(MalformedBytesError);
    expect(() => restored([...pages, payload])).toThrow(MalformedBytesError);
    expect(() => restored([...pages, { ...payload, key: 'schedule-payload/999999' }])).toThrow(
      MalformedBytesError,
    );
    const cut = pages.map((page) =>
      page.key === 'schedules/0' ? { ...page, bytes: page.bytes.subarray(0, page.bytes.length - 3) } : page,
    );
    expect(() => restored(cut)).toThrow(MalformedBytesError);
  });

  it('leave no payloads in the store after another restore', () => {
    const fixture = busy();
    const pages = pagesOf(new CoreFixture().core);
    const restorer = fixture.core.beginRestore();
    for (const { key, bytes } of pages) restorer.page(key, bytes);
    restorer.finish();
    expect(fixture.payloads.count).toBe(0);
    expect(fixture.core.counts().schedules).toBe(0);
  });

  it('rule: replicated inputs - the hash differs when one field of one schedule does', () => {
    const hashes = new Map<string, string>();
    const note = (what: string, fixture: CoreFixture): void => {
      const hash = fixture.core.stateHash();
      expect(hashes.get(hash), `${what} hashes as`).toBeUndefined();
      hashes.set(hash, what);
    };
    const id = new CoreFixture().id();
    const of = (...args: Parameters<CoreFixture['schedule']>): CoreFixture => {
      const fixture = new CoreFixture();
      fixture.schedule(args[0], { id, ...args[1] });
      return fixture;
    };
    note('plain', of());
    for (const field of ['minute', 'hour', 'dayOfMonth', 'month', 'dayOfWeek'])
      note(field, of({ [field]: '1' }));
    note('another id', of({}, { id: new CoreFixture().id(START_WALL - 1) }));
    note('function', of({}, { function: 'g' }));
    note('payload', of({}, { payload: Buffer.from('Payload') }));
    note('no payload', of({}, { payload: Buffer.alloc(0) }));
    note('content type', of({}, { contentType: 'text/plain' }));
    note('priority', of({}, { priority: 2 }));
    note('unique key', of({}, { uniqueKey: 'k' }));
    note('run timeout', of({}, { runTimeoutMs: 1 }));
    note('retention', of({}, { retentionMs: 1 }));
    note('seed', of({}, { seed: 2 }));
    const retry = {
      maxAttempts: 1,
      initialBackoffMs: 1,
      maxBackoffMs: 1,
      multiplierPermille: 1,
      jitterPermille: 1,
    };
    note('retry', of({}, { retry }));
    note('jitter', of({}, { retry: { ...retry, jitterPermille: 2 } }));
    const replica = new CoreFixture();
    replica.trySchedule({}, { id }, 'other');
    note('namespace', replica);
    // Fields that only firings change (`lastWall`, `nextWall`, `fired`) are edited in the page of a snapshot.
    const fixture = of();
    fixture.advance(MINUTE);
    const { lastWall, nextWall } = schedules(fixture.core)[0]!;
    for (const value of [lastWall, nextWall, 1]) {
      const pages = pagesOf(fixture.core).map((page) => {
        if (page.key !== 'schedules/0') return page;
        const bytes = Buffer.from(page.bytes);
        const old = Buffer.alloc(8);
        old.writeDoubleLE(value);
        const at = bytes.lastIndexOf(old);
        expect(at).toBeGreaterThan(0);
        bytes.writeDoubleLE(value === nextWall ? value + MINUTE : value - 1, at);
        return { ...page, bytes };
      });
      expect(restored(pages).core.stateHash()).not.toBe(fixture.core.stateHash());
    }
  });
});
