/** Goal: schedules, keys and limits together behave alike on a restored replica, and do not change a running snapshot. */

import { expect, it } from 'vitest';
import { mix32 } from '../../../../src/cluster/state/tables/hash.js';
import { NO_CALENDAR } from '../../../../src/shared/base/time/calendar.js';
import { timingOf } from '../../../support/timings.js';
import { CoreFixture, complete, fail, release } from './fixture.js';
import type { TestBuilder } from './test-builder.js';
import { DAY, HOUR, MINUTE, SECOND, TimingFixture } from './timing-fixture.js';

type Command = (builder: TestBuilder) => void;
type Choose = <T>(...values: T[]) => T;

function randomCommand(fixture: TimingFixture, pick: Choose): Command {
  const { core, wall } = fixture;
  const { schedules } = core.listSchedules({ namespace: null, after: 0, pageSize: 99, budget: 99 });
  const id = schedules.length === 0 ? fixture.id() : pick(...schedules).id;
  const request = { namespace: 'default', id, requestId: fixture.id() };
  const job = fixture.spec({
    key: pick('', 'a', 'b'),
    payload: Buffer.alloc(pick(0, 9)),
    priority: pick(0, 1),
    retentionMs: pick(-1, 0),
  });
  const timing = timingOf(pick('*/20 * * * * *', '* 0-23 * * *', '@every 7s'), {
    timeZone: pick('UTC', 'Test/Land'),
    jitterMs: pick(0, MINUTE),
    overlap: pick('allow', 'skip', 'replace'),
    catchUpMax: pick(0, 1, 3),
    endWall: pick(0, wall + 5 * MINUTE),
  });
  const change = { timing: pick(timing, null), job: pick(job, null), expectedVersion: 0 };
  const action = { kind: pick('pause', 'resume', 'trigger') } as const;
  const offsets = [pick(0, HOUR), pick(0, HOUR)];
  const zone = { name: 'test/land', version: `9${wall}`, untilWall: wall + DAY, changes: [wall], offsets };
  const flow = { ordered: pick(true, false), perKey: { startsMax: pick(0, 2), perMs: 5 * SECOND } };
  const outcomes = fixture
    .jobs()
    .filter(({ token }) => token !== 0)
    .map(({ seq, token }) => pick(complete(seq, token), fail(seq, token), release(seq, token)));
  return pick<Command>(
    (b) => b.scheduleCreate('default', { job, calendar: NO_CALENDAR, timing }),
    (b) => b.scheduleUpdate(request, change),
    (b) => b.scheduleAct(request, action),
    (b) => b.scheduleAct(request, { kind: 'backfill', startWall: wall - MINUTE, endWall: 0 }),
    (b) => (schedules.length > 3 ? b.scheduleDelete('default', id) : b.submit('default', job)),
    (b) => b.zone(zone),
    (b) => b.queueFlow('default', 'f', flow),
    (b) => b.purge('default', 'f', ['queued', 'succeeded']),
    (b) => b.outcomes(0, 0, 0, outcomes),
  );
}

it.each([1, 2, 3, 4, 5])('random changes of schedules and limits, seed %i', (seed) => {
  let draws = seed << 20;
  const pick: Choose = (...values) => values[(mix32(++draws) >>> 0) % values.length]!;
  const fixture = new TimingFixture({ sweepSteps: 40, ackTimeoutMs: 1e9 });
  fixture.schedule();
  fixture.open(10_000);
  for (let round = 0; round < 40; round++) {
    const replica = fixture.replica();
    const hashBefore = fixture.core.stateHash();
    const cursor = fixture.core.beginSnapshot();
    for (let left = pick(1, 2, 12); left > 0; left--) {
      const ms = pick(0, 0, SECOND, 8 * SECOND, MINUTE);
      const command = randomCommand(fixture, pick);
      const [original, restored] = [fixture, replica].map((one) => {
        one.wall += ms;
        one.elapsedUs += ms * 1000;
        return [one.do(command).lines, one.core.stateHash(), one.core.nextDue()];
      });
      expect(restored).toEqual(original);
    }
    const { core } = new CoreFixture();
    const restorer = core.beginRestore();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      restorer.page(page.key, page.bytes!);
    }
    restorer.finish();
    expect(core.stateHash()).toBe(hashBefore);
  }
  expect(fixture.core.counts().firings.created).toBeGreaterThan(10);
});
