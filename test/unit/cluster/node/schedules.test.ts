/** Goal: each due minute has exactly one job, at all nodes, whichever node leads or is down. */
import { describe, expect, it } from 'vitest';
import type { JobView, ScheduleSpec } from '../../../../src/cluster/state/types.js';
import { parseCalendar } from '../../../../src/shared/base/time/calendar.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { EPOCH_WALL_MS } from '../../../simulator/world.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const MINUTE = 60_000;
/** The minute in which virtual time starts, wall ms. The tests count minutes from it. */
const EPOCH = Math.floor(EPOCH_WALL_MS / MINUTE) * MINUTE;
const READ = { consistency: 'linearizable', minRevision: 0 } as const;

function spec(node: SimNode, calendar = {}, fields: Parameters<typeof jobSpec>[0] = {}): ScheduleSpec {
  const any = { minute: '*', hour: '*', dayOfMonth: '*', month: '*', dayOfWeek: '*' };
  return {
    job: jobSpec({ id: node.node!.newJobId(), ...fields }),
    calendar: parseCalendar({ ...any, ...calendar }, () => {})!,
  };
}

function jobs(fixture: SimFixture, node: SimNode): readonly JobView[] {
  const all = { function: '', states: [], uniqueKey: '', pageSize: 10_000, after: 0, budget: 1_000_000 };
  return fixture.core(node).listJobs({ namespace: 'default', ...all }).jobs;
}

/** Minutes since `EPOCH` for which a job exists, derived from the job ids. */
function minutes(fixture: SimFixture, node: SimNode): number[] {
  const digits = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  return jobs(fixture, node).map(({ id }) => {
    const time = [...id.slice(0, 10)].reduce((sum, digit) => sum * 32 + digits.indexOf(digit), 0);
    return (time - EPOCH) / MINUTE;
  });
}

/** Runs until `ms` of virtual time before this minute begins. A negative `ms` means a time after its beginning. */
async function runUntilMinute(fixture: SimFixture, minute: number, ms: number): Promise<void> {
  await fixture.world.run(EPOCH - EPOCH_WALL_MS + minute * MINUTE - ms, () => false);
}

async function agreed(fixture: SimFixture): Promise<void> {
  await fixture.until(() => fixture.cluster.allReady() && fixture.agree(), 60_000);
}

describe('a schedule', () => {
  it('can be created, read and deleted at different nodes', async () => {
    const fixture = await SimFixture.started(1);
    const [one, other] = fixture.others(fixture.leader);
    const wanted = spec(one, { hour: '5' }, { payload: Buffer.from('x'), uniqueKey: 'k' });
    const made = await fixture.settled(
      one.node!.change('createSchedule', { namespace: 'default', spec: wanted }, {}),
    );
    expect(made).toMatchObject({ id: wanted.job.id, disposition: 'created' });
    const again = await fixture.settled(
      other.node!.change('createSchedule', { namespace: 'default', spec: wanted }, {}),
    );
    expect(again).toMatchObject({ id: made.id, seq: made.seq, disposition: 'same-id' });
    const joins = spec(other, {}, { uniqueKey: 'k' });
    expect(
      await fixture.settled(other.node!.change('createSchedule', { namespace: 'default', spec: joins }, {})),
    ).toMatchObject({
      id: made.id,
      seq: made.seq,
      disposition: 'coalesced',
    });
    const found = await fixture.settled(other.node!.getSchedule('default', made.id, READ));
    expect(found).toMatchObject({ seq: made.seq, uniqueKey: 'k', nextWall: Date.UTC(2026, 0, 1, 5) });
    expect(await fixture.settled(fixture.leader.node!.findSchedule('default', made.seq, READ))).toEqual(
      found,
    );
    expect(await fixture.settled(fixture.leader.node!.findSchedule('other', made.seq, READ))).toBeNull();
    const query = { namespace: null, pageSize: 10, after: 0, budget: 100 };
    const list = await fixture.settled(one.node!.listSchedules(query, READ));
    expect(list).toEqual({ schedules: [found], next: 0 });
    await fixture.settled(other.node!.change('deleteSchedule', { namespace: 'default', id: made.id }, {}));
    for (const { node } of fixture.cluster.nodes) {
      await expect(fixture.settled(node!.getSchedule('default', made.id, READ))).rejects.toMatchObject({
        code: 'NOT_FOUND',
      });
    }
    await expect(
      fixture.settled(one.node!.change('deleteSchedule', { namespace: 'default', id: made.id }, {})),
    ).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });

  it('above a limit is rejected with a message', async () => {
    const fixture = await SimFixture.started(2, { settings: { schedulesMax: 0 } });
    const node = fixture.follower;
    await expect(
      fixture.settled(node.node!.change('createSchedule', { namespace: 'default', spec: spec(node) }, {})),
    ).rejects.toMatchObject({
      code: 'LIMIT_REACHED',
      metadata: { limit: 'limits.schedules-max', value: '0' },
      outcome: 'NOT_APPLIED',
    });
  });

  it('is not created, and the outcome is NOT_APPLIED, if no leader is found in time', async () => {
    const fixture = await SimFixture.started(3);
    const [lonely, ...others] = fixture.cluster.nodes;
    for (const node of others) node.kill();
    await fixture.pass(2_000);
    const abort = new AbortController();
    fixture.world.after(1_000, () => abort.abort());
    const call = lonely!.node!.change(
      'createSchedule',
      { namespace: 'default', spec: spec(lonely!) },
      { signal: abort.signal },
    );
    await expect(fixture.settled(call)).rejects.toMatchObject({ code: 'NO_LEADER', outcome: 'NOT_APPLIED' });
    for (const node of others) void node.start();
    await agreed(fixture);
    expect(fixture.core(lonely!).counts().schedules).toBe(0);
  });

  it('creates one job for each minute, even if leaders crash just before or after the minute begins', {
    tags: 'long',
  }, async () => {
    const fixture = await SimFixture.started(4, { snapshotLogBytes: 16 * 1024, keepLogBytes: 2 * 1024 });
    const node = fixture.follower;
    await fixture.settled(
      node.node!.change('createSchedule', { namespace: 'default', spec: spec(node) }, {}),
    );
    const last = 14;
    for (let minute = 1; minute <= last; minute++) {
      // The crashes happen between 3 s before and 10 ms after the start of the minute. At 10 ms after, the leader has already
      // sent the entry that fires the schedule.
      await runUntilMinute(fixture, minute, [3_000, 300, 40, 5, 1, 0, -1, -3, -10][minute % 9]!);
      const { leader } = fixture.cluster;
      if (minute % 4 === 0) {
        for (const one of fixture.cluster.running) one.kill(true);
      } else {
        leader?.kill(minute % 2 === 0);
      }
      await runUntilMinute(fixture, minute, -8_000);
      for (const one of fixture.cluster.nodes) if (!one.up) void one.start();
    }
    await runUntilMinute(fixture, last, -40_000);
    await agreed(fixture);
    const expected = Array.from({ length: last }, (_, i) => i + 1);
    for (const one of fixture.cluster.nodes) expect(minutes(fixture, one)).toEqual(expected);
    const [schedule] = fixture
      .core(fixture.leader)
      .listSchedules({ namespace: null, pageSize: 9, after: 0, budget: 9 }).schedules;
    expect(schedule).toMatchObject({ fired: last, skipped: 0, coalesced: 0 });
    expect(fixture.cluster.nodes.every(({ processNumber }) => processNumber > 2)).toBe(true);
  });

  it('creates a job for the last minute missed in an outage, and none for earlier ones', async () => {
    const fixture = await SimFixture.started(5);
    const node = fixture.follower;
    await fixture.settled(
      node.node!.change('createSchedule', { namespace: 'default', spec: spec(node) }, {}),
    );
    await runUntilMinute(fixture, 1, -5_000);
    for (const one of fixture.cluster.nodes) one.kill();
    await runUntilMinute(fixture, 6, -20_000);
    for (const one of fixture.cluster.nodes) void one.start();
    await runUntilMinute(fixture, 7, -5_000);
    await agreed(fixture);
    for (const one of fixture.cluster.nodes) expect(minutes(fixture, one)).toEqual([1, 6, 7]);
  });

  it('submits its job within 200 ms after the minute begins', async () => {
    const fixture = await SimFixture.started(6);
    const { got } = await fixture.worker(fixture.follower, 5);
    const wanted = spec(fixture.leader, {}, { payload: Buffer.from('tick') });
    await fixture.settled(
      fixture.leader.node!.change('createSchedule', { namespace: 'default', spec: wanted }, {}),
    );
    await runUntilMinute(fixture, 1, 100);
    expect(got).toEqual([]);
    await runUntilMinute(fixture, 1, -200);
    expect(got.map(({ job }) => String(job.payload))).toEqual(['tick']);
    expect(got[0]!.job.id.slice(10)).toBe(wanted.job.id.slice(10));
  });
});
