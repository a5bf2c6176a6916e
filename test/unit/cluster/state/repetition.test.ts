/** Goal: a repetition finds its job or schedule, and a declaration that differs is refused. */

import { describe, expect, it } from 'vitest';
import { ENDLESS_RETRY, type JobSpec } from '../../../../src/cluster/state/index.js';
import { NO_CALENDAR } from '../../../../src/shared/base/time/calendar.js';
import { nextTime } from '../../../../src/shared/base/time/cron-timing.js';
import { timingOf } from '../../../support/timings.js';
import { blob, withOldLevels } from './fixture.js';
import { DAY, HOUR, MIDNIGHT, MINUTE, TimingFixture } from './timing-fixture.js';

const trace = (span: number): string => `00-0af7651916cd43dd8448eb211c80319c-b7ad6b716920333${span}-01`;
const RETRY = { ...ENDLESS_RETRY, maxAttempts: 3 };

function atLevel(level: number): TimingFixture {
  const f = new TimingFixture();
  f.do((b) => b.level(level));
  return f;
}

type Changes = { readonly [K in keyof JobSpec]?: JobSpec[K] };

/** Another value for each field. The fields that are left out describe the call, not the job. */
const OTHER: Required<Omit<JobSpec, 'id' | 'seed' | 'traceparent' | 'foreground' | 'waits' | 'turn'>> = {
  function: 'g',
  payload: Buffer.from('other'),
  payloadBlob: blob(9),
  contentType: 'text/html',
  metadata: [['other', 'value']],
  priority: 0,
  uniqueKey: 'other',
  key: 'other',
  relations: { groupId: 'other', after: [], unique: null, readable: null, writable: null },
  retry: { ...RETRY, maxAttempts: 4 },
  runAtWall: MIDNIGHT + DAY,
  delayMs: 7,
  runTimeoutMs: 7,
  startDeadlineWall: MIDNIGHT + DAY,
  retentionMs: 7,
};

const CONTENTS: [string, Changes][] = [
  ['no content', { payload: Buffer.alloc(0) }],
  ['a common content type', { contentType: 'text/plain' }],
  [
    'all options',
    { metadata: [['ä', '€']], key: 'k', priority: 2, retry: RETRY, delayMs: 5, retentionMs: HOUR },
  ],
  ['a large payload', { payload: Buffer.alloc(0), payloadBlob: blob(1) }],
];

describe.each(CONTENTS)('a submission with %s', (_, content) => {
  /** Submits a job at `level`, then raises the level to 5. Returns the fixture and a function that repeats the submission. */
  function submitted(fate: string, traceparent: string, level = 5) {
    const f = atLevel(level);
    if (fate === 'coalesced') f.submit({ uniqueKey: 'u' });
    const spec = f.spec({ ...content, uniqueKey: 'u', traceparent });
    const seq = f.submit(spec);
    f.do((b) => b.level(5));
    if (fate === 'deleted') {
      f.cancel(spec.id);
      f.do((b) => b.delete('default', spec.id));
    }
    // The restore compares each body with its digest.
    const replica = f.replica();
    return (changes: Changes) => {
      const { refusal, seq: found } = replica.trySubmit({ ...spec, ...changes });
      return refusal ?? found === seq;
    };
  }

  it.each(['kept', 'deleted', 'coalesced'])(
    'finds its %s job with any traceparent, but no other change',
    (fate) => {
      for (const first of ['', trace(0)]) {
        const repeat = submitted(fate, first);
        for (const traceparent of ['', trace(0), trace(1)]) {
          expect(repeat({ traceparent, seed: 9, foreground: true })).toBe(true);
          for (const [field, value] of Object.entries(OTHER))
            expect(repeat({ traceparent, [field]: value }), field).toBe('ID_REUSED');
        }
      }
    },
  );

  it('finds a job of level 4 after the raise; only a tombstone of level 4 needs its traceparent', () => {
    withOldLevels();
    for (const fate of ['kept', 'deleted', 'coalesced']) {
      const repeat = submitted(fate, trace(0), 4);
      expect(repeat({})).toBe(true);
      expect(repeat({ traceparent: trace(1) })).toBe(fate === 'coalesced' ? 'ID_REUSED' : true);
      expect(repeat({ payload: OTHER.payload })).toBe('ID_REUSED');
    }
  });
});

it.each([
  [4, ['ID_REUSED', null]],
  [5, [null, 'ID_REUSED']],
])(
  'level %i decides alike about repetitions in one all-or-nothing batch and in two calls',
  (level, refusals) => {
    withOldLevels();
    const f = atLevel(level);
    const changes = [{ traceparent: trace(1) }, { delayMs: 5 }];
    const spec = f.spec({ traceparent: trace(0) });
    const inBatch = (change: Changes) => {
      const first = { ...spec, id: f.id() };
      return f.do((b) => b.submitAll('default', [first, { ...first, ...change }])).submissions.get(1)!
        .refusal;
    };
    expect(changes.map(inBatch)).toEqual(refusals);
    f.submit(spec);
    expect(changes.map((change) => f.trySubmit({ ...spec, ...change }).refusal)).toEqual(refusals);
  },
);

describe('a schedule', () => {
  const { payloadBlob, runAtWall, delayMs, startDeadlineWall, relations, ...TEMPLATE } = OTHER;

  it.each([4, 5])('that was created at level %i is found with a new traceparent', (level) => {
    const f = atLevel(level);
    const [first, second] = [f.id(), f.id()];
    const create = (span: number) =>
      [
        f.create('*/5 0-6 * * *', {}, { id: first, traceparent: trace(span) }),
        f.trySchedule({ minute: '1' }, { id: second, traceparent: trace(span) }),
      ].map(({ refusal, value }) => refusal ?? value);
    expect(create(0)).toEqual([0, 0]);
    f.do((b) => b.level(5));
    expect([...create(0), ...create(1)]).toEqual([1, 1, 1, 1]);
  });

  it('is not found by a creation or an update that differs in any field', () => {
    const f = atLevel(5);
    const job = f.spec({ traceparent: trace(0) });
    const timing = timingOf('@daily');
    f.create('@daily', {}, job);
    const request = f.request();
    const update = (changes: Changes, expectedVersion = 0) =>
      f.update({ job: { ...job, ...changes }, expectedVersion }, request).refusal;
    expect([update({}), update({ traceparent: trace(1) }), update({}, 2)]).toEqual([null, null, 'ID_REUSED']);
    expect(f.view.version).toBe(2);
    for (const [field, value] of Object.entries(TEMPLATE)) {
      const changed = { ...job, [field]: value };
      expect([update(changed), f.create('@daily', {}, changed).refusal], field).toEqual([
        'ID_REUSED',
        'ID_REUSED',
      ]);
    }
    const paused = f.do((b) =>
      b.scheduleCreate('default', { job, calendar: NO_CALENDAR, timing, paused: true }),
    );
    expect(paused.results.get(0)!.refusal).toBe('ID_REUSED');
    expect(f.create('@daily', { catchUpMax: 2 }, job).refusal).toBe('ID_REUSED');
  });
});

describe('when the clocks go back from 03:00 to 02:00', () => {
  const ZONE = { timeZone: 'test/land' };

  function created(level: number, expression: string): TimingFixture {
    const f = atLevel(level);
    f.setZone('1', [HOUR, 0], { changes: [MIDNIGHT + 2 * HOUR] });
    f.create(expression, ZONE);
    f.do((b) => b.level(5));
    return f;
  }

  /** True if the schedule has a time in the repeated hour. */
  function firesAgain(f: TimingFixture): boolean {
    const times = { timing: f.view.timing!, zone: f.core.scheduleSummary.zone('test/land')!, anchorWall: 0 };
    return nextTime(times, MIDNIGHT + 2 * HOUR - 1) < MIDNIGHT + 3 * HOUR;
  }

  it.each([
    ['*/5 0-6 * * *', false, true],
    ['0 * 2 * * *', false, true],
    ['0-59/5 0-6 * * *', false, false],
    ['* 30 2 * * *', false, false],
    ['30 * * * *', true, true],
    ['@hourly', true, true],
  ])('%s fires in the repeated hour: from level 4 %s, from level 5 %s', (expression, ...expected) => {
    withOldLevels();
    expect([4, 5].map((level) => firesAgain(created(level, expression)))).toEqual(expected);
  });

  it('a stored schedule keeps its times until its expression changes', () => {
    withOldLevels();
    const f = created(4, '*/30 0-6 * * *');
    f.update({ timing: timingOf('*/30 0-6 * * *', { ...ZONE, catchUpMax: 2 }) });
    expect(firesAgain(f)).toBe(false);
    f.update({ timing: timingOf('*/30 0-7 * * *', ZONE) });
    f.pass(6, 30 * MINUTE);
    expect(f.nominal(MINUTE)).toEqual([30, 60, 90, 120, 150, 180]);
  });
});
