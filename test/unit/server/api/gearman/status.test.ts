import { afterEach, describe, expect, it } from 'vitest';
import { jobView, queueView } from '../grpc/fake-node.js';
import { GatewayFixture } from './gateway-fixture.js';

describe('status with many functions', () => {
  let fixture: GatewayFixture;
  afterEach(() => fixture.close());

  it('reads them page by page, and only the first page linearizably', async () => {
    fixture = new GatewayFixture();
    await fixture.server.listen();
    fixture.node.queues = Array.from({ length: 2_500 }, (_, i) => queueView(`f${i}`));
    const raw = await fixture.open();
    for (const command of ['status', 'prioritystatus']) {
      const asked = fixture.node.calls.length;
      const lines = (await raw.text(command, 'list')).split('\n');
      expect(lines.slice(0, -2).map((line) => line.split('\t')[0])).toEqual(
        fixture.node.queues.map((queue) => queue.function),
      );
      expect(fixture.node.calls.slice(asked).map(([, , consistency]) => consistency)).toEqual([
        'linearizable',
        'eventual',
        'eventual',
      ]);
    }
  });
});

describe('the fourth column of show jobs', () => {
  let fixture: GatewayFixture;
  afterEach(() => fixture.close());

  it.each(['queued', 'running'] as const)(
    'is 1 for a %s background job and 0 for a foreground job',
    async (state) => {
      fixture = new GatewayFixture();
      await fixture.server.listen();
      const jobs = [jobView({ state, foreground: false }), jobView({ state, foreground: true })];
      fixture.node.listJobs = async () => ({ jobs, next: 0 });
      const lines = (await (await fixture.open()).text('show jobs', 'list')).split('\n');
      expect(lines.slice(0, -2).map((line) => line.split('\t')[3])).toEqual(['1', '0']);
    },
  );
});

describe('show jobs with many jobs', () => {
  let fixture: GatewayFixture;
  afterEach(() => fixture.close());

  it('lets the node do other work after each page, and lists all jobs without a time limit', async () => {
    fixture = new GatewayFixture();
    await fixture.server.listen();
    const jobs = Array.from({ length: 1_100 }, (_, i) =>
      jobView({ seq: i + 1, state: 'queued', uniqueKey: `u${i}` }),
    );
    let turns = 0;
    let isEnded = false;
    const turn = (): void => {
      turns++;
      // Far longer than a request may wait for a leader.
      fixture.clock.advance(10_000);
      if (!isEnded) setImmediate(turn);
    };
    setImmediate(turn);
    for (const command of ['show jobs', 'show unique jobs']) {
      const asked: number[] = [];
      fixture.node.listJobs = async ({ after, pageSize }, { consistency }) => {
        expect(consistency).toBe(after === 0 ? 'linearizable' : 'eventual');
        asked.push(turns);
        const end = after + pageSize;
        return { jobs: jobs.slice(after, end), next: end < jobs.length ? end : 0 };
      };
      const lines = (await (await fixture.open()).text(command, 'list')).split('\n');
      expect(lines).toHaveLength(jobs.length + 2);
      expect(asked.length).toBeGreaterThan(1);
      expect(new Set(asked).size).toBe(asked.length);
    }
    isEnded = true;
  });
});
