import { afterEach, describe, expect, it, vi } from 'vitest';
import { CountedQueues } from '../../../../src/cluster/node/calls/queue-reading.js';
import { NO_QUOTA } from '../../../../src/cluster/state/quotas/types.js';
import { NO_FLOW, NO_LIMIT, NO_SHARED_LIMIT } from '../../../../src/cluster/state/types.js';
import {
  createMetrics,
  type MetricsOptions,
  type NodeMetrics,
} from '../../../../src/server/metrics/index.js';
import { Histogram, LabelledCounter } from '../../../../src/server/metrics/instruments.js';
import { parse, queueOf, sourceOf, stateOf } from './fixtures.js';

const open: NodeMetrics[] = [];
function metricsOf(...args: Parameters<typeof createMetrics>): NodeMetrics {
  const metrics = createMetrics(...args);
  open.push(metrics);
  return metrics;
}
afterEach(() => {
  for (const metrics of open.splice(0)) metrics.close();
});

const flow = {
  ...NO_FLOW,
  all: { ...NO_LIMIT, runningMax: 5 },
  keys: 3,
  held: 6,
  heldBy: [2, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0],
  shared: {
    ...NO_SHARED_LIMIT,
    name: 'api',
    runningMax: 5,
    running: 2,
    starts: 0,
    cost: 0,
    pausedUntilWall: 0,
  },
};
const jobOf = (fn: string) => ({ namespace: 'default', function: fn });
const READY = sourceOf(() => [queueOf('resize'), queueOf('mail', { paused: true, flow, jobsWithSteps: 2 })]);
const scrape = async (source = READY, options: MetricsOptions = {}) =>
  parse(await metricsOf(source, options).text());

describe('a scrape', () => {
  it('has held jobs and keys only for functions that use them, and sums them under "(other)"', async () => {
    const queues = [queueOf('a'), ...['b', 'c', 'd'].map((fn) => queueOf(fn, { flow }))];
    const { samples } = await scrape(
      sourceOf(() => queues),
      { functionsMax: 2, perNamespace: 0 },
    );
    expect(samples.has('gearmesh_queue_keys{namespace="default",function="a"}')).toBe(false);
    expect(Object.fromEntries(samples)).toMatchObject({
      'gearmesh_queue_running_max{namespace="default",function="b"}': 5,
      'gearmesh_queue_held_jobs{namespace="default",function="b",reason="key-paused"}': 4,
      'gearmesh_queue_held_jobs{namespace="default",function="(other)",reason="running"}': 4,
      'gearmesh_queue_keys{namespace="default",function="(other)"}': 6,
    });
  });

  it('has no CPU limit and no periods without a limit', async () => {
    const state = { ...stateOf(), load: { ...stateOf().load, throttling: null } };
    const { samples } = await scrape({ ...READY, state: () => state });
    expect([...samples.keys()].filter((name) => name.startsWith('gearmesh_cpu_'))).toEqual([
      'gearmesh_cpu_wait_ratio',
      'gearmesh_cpu_waiting_calls',
    ]);
  });

  it('has the lateness, the lost firings and the time zone data of schedules', async () => {
    expect(Object.fromEntries((await scrape()).samples)).toMatchObject({
      gearmesh_schedule_late_seconds: 1.5,
      'gearmesh_schedule_firings_total{outcome="missed"}': 14,
      'gearmesh_zone_data_info{of="cluster",version="2025b"}': 1,
      'gearmesh_zone_data_info{of="node",version="2025c"}': 1,
    });
  });

  it('contains the values of the node in base units', async () => {
    const { samples } = await scrape();
    const of = (name: string) => samples.get(name);
    const resize = '{namespace="default",function="resize"}';
    expect(of(`gearmesh_jobs_submitted_total${resize}`)).toBe(10);
    expect(of(`gearmesh_jobs_coalesced_total${resize}`)).toBe(11);
    expect(of(`gearmesh_jobs_started_total${resize}`)).toBe(12);
    expect(['disk', 'cpu'].map((cause) => of(`gearmesh_node_sick{cause="${cause}"}`))).toEqual([1, 0]);
    expect(of('gearmesh_disk_pending_seconds')).toBe(14);
    expect(of('gearmesh_node_overloaded')).toBe(1);
    expect(
      ['wait_ratio', 'waiting_calls', 'limit_cores', 'periods_total', 'throttled_periods_total'].map((name) =>
        of(`gearmesh_cpu_${name}`),
      ),
    ).toEqual([0.75, 120, 0.2, 90, 30]);
    expect(of(`gearmesh_jobs_succeeded_total${resize}`)).toBe(13);
    expect(of(`gearmesh_queue_unacknowledged_jobs${resize}`)).toBe(8);
    expect(of(`gearmesh_queue_failing${resize}`)).toBe(1);
    expect(of(`gearmesh_jobs_failed_evicted_total${resize}`)).toBe(20);
    expect(of('gearmesh_retention_used{limit="limits.retained-jobs-max"}')).toBe(12);
    expect(of('gearmesh_jobs_evicted_total{cause="limits.retained-bytes-max",state="failed"}')).toBe(43);
    expect(of(`gearmesh_attempts_failed_total${resize}`)).toBe(14);
    expect(of(`gearmesh_jobs_failed_total${resize}`)).toBe(15);
    expect(of(`gearmesh_jobs_retried_total${resize}`)).toBe(16);
    expect(of(`gearmesh_jobs_cancelled_total${resize}`)).toBe(17);
    expect(of(`gearmesh_jobs_expired_total${resize}`)).toBe(18);
    expect(of(`gearmesh_leases_lost_total${resize}`)).toBe(19);
    expect(of('gearmesh_queue_waiting_jobs{namespace="default",function="resize",priority="high"}')).toBe(1);
    expect(of('gearmesh_queue_waiting_jobs{namespace="default",function="resize",priority="low"}')).toBe(3);
    expect(of(`gearmesh_queue_oldest_age_seconds${resize}`)).toBe(10);
    expect(of('gearmesh_queue_paused{namespace="default",function="mail"}')).toBe(1);
    expect(of('gearmesh_raft_role{role="leader"}')).toBe(1);
    expect(of('gearmesh_raft_role{role="follower"}')).toBe(0);
    expect(of('gearmesh_raft_apply_lag_entries')).toBe(2);
    expect(of('gearmesh_snapshot_age_seconds')).toBe(30);
    expect(of('gearmesh_state_hash_agreement')).toBe(1);
    expect(of('gearmesh_state_hash_disagreements_total')).toBe(2);
    expect(of('gearmesh_peer_connected{peer="n3"}')).toBe(0);
    expect(of('gearmesh_peer_cannot_catch_up{peer="n2",cause="transfer"}')).toBe(1);
    expect(of('gearmesh_peer_cannot_catch_up{peer="n2",cause="throughput"}')).toBe(0);
    expect(of('gearmesh_peer_lag_entries{peer="n2"}')).toBe(2);
    expect(of('gearmesh_peer_lag_entries{peer="n3"}')).toBeUndefined();
    expect(of('gearmesh_peer_clock_offset_seconds{peer="n2"}')).toBe(-1.5);
    expect(of('gearmesh_peer_clock_offset_seconds{peer="n3"}')).toBeUndefined();
    expect(of('gearmesh_peer_sent_bytes_total{peer="n2",channel="control"}')).toBe(1);
    expect(of('gearmesh_limit{limit="jobsMax"}')).toBe(20_000_000);
    expect(of('gearmesh_limit_used{limit="jobsMax"}')).toBe(1);
    expect(of('gearmesh_phase{phase="ready"}')).toBe(1);
    expect(of('gearmesh_node_credits')).toBe(9);
    expect(of('gearmesh_info{node="n1",cluster="a \\"quoted\\"\\ncluster",version="1.2.3"}')).toBe(1);
  });

  it('shows that state hashes differ', async () => {
    const state = { ...stateOf(), hash: { index: 64, agrees: false, disagreements: 1 } };
    const { samples } = await scrape(
      sourceOf(
        () => [],
        () => state,
      ),
    );
    expect(samples.get('gearmesh_state_hash_agreement')).toBe(0);
  });

  it('works without a node, and before the node has a state', async () => {
    const metrics = metricsOf();
    metrics.applied(3);
    expect(parse(await metrics.text()).samples.get('gearmesh_entries_applied_total')).toBe(3);
    metrics.attach(
      sourceOf(
        () => null,
        () => null,
      ),
    );
    const { samples } = parse(await metrics.text());
    expect(samples.get('gearmesh_phase{phase="ready"}')).toBe(1);
    expect(samples.has('gearmesh_raft_term')).toBe(false);
  });

  it('contains the delay of the event loop and metrics of the process', async () => {
    const { samples } = await scrape();
    for (const quantile of ['0.5', '0.99', '1']) {
      expect(samples.get(`gearmesh_event_loop_delay_seconds{quantile="${quantile}"}`)).toBeGreaterThanOrEqual(
        0,
      );
    }
    expect(samples.get('process_resident_memory_bytes')).toBeGreaterThan(1_000_000);
  });

  it('shows a blocked event loop in its own metric and in the standard one', async () => {
    const metrics = createMetrics();
    const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 60));
    for (let i = 0; i < 3; i++) await pause();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
    await pause();
    const { samples } = parse(await metrics.text());
    metrics.close();
    const longest = samples.get('gearmesh_event_loop_delay_max_seconds')!;
    expect(longest).toBeGreaterThan(0.1);
    expect(samples.get('nodejs_eventloop_lag_max_seconds')).toBeCloseTo(longest + 0.01, 6);
  });
});

describe('the table of metrics', () => {
  it('lists exactly the metrics of a scrape, with description and type', async () => {
    const metrics = metricsOf(READY);
    metrics.rpc('m', 'OK');
    metrics.error('NOT_FOUND');
    metrics.httpCall('/v1/lease', 204);
    metrics.gearmanPacket('SUBMIT_JOB');
    metrics.gearmanError('JOB_NOT_FOUND');
    const { types, helps, samples } = parse(await metrics.text());
    const table = metrics.table();
    expect(table.map((row) => row.name).sort()).toEqual([...types.keys()].sort());
    for (const row of table) {
      expect(types.get(row.name), row.name).toBe(row.type);
      expect(helps.get(row.name)).toBe(row.help);
      expect(row.help.length).toBeGreaterThan(5);
    }
    for (const row of table.filter((r) => r.name.startsWith('gearmesh_'))) {
      const shown = [...samples.keys()].find((key) => key.replace(/\{.*/s, '') === row.name);
      // Only a sum of functions has the age of unserved jobs.
      if (row.type === 'histogram' || row.name.includes('_unserved_')) continue;
      const labels = [...(shown ?? '').matchAll(/([a-z_]+)="/g)].map((match) => match[1]);
      expect(shown, row.name).toBeDefined();
      expect(labels.sort(), row.name).toEqual([...row.labels].sort());
    }
  });

  it('follows the naming rules of Prometheus', () => {
    for (const { name, type } of metricsOf().table()) {
      if (!name.startsWith('gearmesh_')) continue;
      expect(name.endsWith('_total'), name).toBe(type === 'counter');
      expect(name).not.toMatch(/_(ms|milliseconds|us|kb|mb|minutes)(_|$)/);
    }
  });
});

describe('functions above the limit of series', () => {
  const many = (count: number) =>
    Array.from({ length: count }, (_, i) => queueOf(`f${String(i).padStart(2, '0')}`));

  it('are summed under (other)', async () => {
    const view = vi.spyOn(CountedQueues.prototype, 'view');
    const { samples } = await scrape(
      sourceOf(() => many(50)),
      { functionsMax: 10, perNamespace: 0 },
    );
    // A view object is allocated only for the 10 functions with their own series.
    expect(view).toHaveBeenCalledTimes(10);
    view.mockRestore();
    const submitted = [...samples].filter(([key]) => key.startsWith('gearmesh_jobs_submitted_total'));
    expect(submitted).toHaveLength(11);
    expect(submitted.reduce((sum, [, value]) => sum + value, 0)).toBe(500);
    const other = '{namespace="default",function="(other)"}';
    expect(samples.get(`gearmesh_jobs_submitted_total${other}`)).toBe(400);
    expect(samples.get(`gearmesh_queue_running_jobs${other}`)).toBe(200);
    expect(samples.get(`gearmesh_queue_oldest_age_seconds${other}`)).toBe(10);
    expect(samples.get('gearmesh_functions_folded')).toBe(40);
  });

  it('share one histogram of their times, also if they ran before their first scrape', async () => {
    const queues = many(20);
    const metrics = metricsOf(
      sourceOf(() => queues),
      { functionsMax: 2, perNamespace: 0 },
    );
    const run = async (...names: string[]) => {
      for (const name of names) {
        metrics.started(2_000_000, jobOf(name));
        metrics.ran(500, jobOf(name));
      }
      const { samples } = parse(await metrics.text());
      return Object.fromEntries(
        [...samples].filter(([key]) => /^gearmesh_job_(wait|run)_seconds_sum/.test(key)),
      );
    };
    const sums = (labels: string, jobs: number) => ({
      [`gearmesh_job_wait_seconds_sum{${labels}}`]: 2 * jobs,
      [`gearmesh_job_run_seconds_sum{${labels}}`]: 0.5 * jobs,
    });
    const own = (fn: string, jobs: number) => sums(`namespace="default",function="${fn}"`, jobs);
    const others = (jobs: number) => sums('namespace="default",function="(other)"', jobs);
    expect(await run('f09', 'f08', 'f00', 'f07')).toEqual({ ...own('f00', 1), ...others(3) });
    // These are more functions than may wait for a scrape.
    const later = await run('f05', 'f06', 'f07', 'f08', 'f09', 'f00', 'f01');
    expect(later).toEqual({ ...own('f00', 2), ...own('f01', 1), ...others(8) });
  });

  it('have counters that neither fall nor jump when functions enter or leave the sum', async () => {
    let queues = many(13);
    const metrics = metricsOf(
      sourceOf(() => queues),
      { functionsMax: 10, perNamespace: 0 },
    );
    const others = async () =>
      parse(await metrics.text()).samples.get(
        'gearmesh_jobs_submitted_total{namespace="default",function="(other)"}',
      );
    expect(await others()).toBe(30);
    queues = many(13).slice(1);
    expect(await others()).toBe(30);
    queues = [queueOf('takes-the-free-id'), ...many(13).slice(1)];
    expect(await others()).toBe(30);
    queues = [...queues, queueOf('z')];
    expect(await others()).toBe(40);
    // The series is absent while no function is summed, and then continues from its last value.
    queues = many(10);
    expect(await others()).toBeUndefined();
    queues = many(15);
    expect(await others()).toBe(50);
  });

  it('are chosen by id and summed by namespace, whatever a node has seen before', async () => {
    const of = (namespace: string, ...names: string[]) => names.map((name) => queueOf(name, { namespace }));
    const all = [
      ...of('shop', 'z'),
      ...of('ml', 'd', 'c', 'b', 'a'),
      ...of('shop', 'y', 'x', 'w'),
      ...of('late', 'f'),
    ];
    const outages = [all[3]!, all[4]!, all[6]!];
    const limits = { functionsMax: 2, perNamespace: 2, namespacesMax: 2 };
    let queues = all.slice(3);
    const source = sourceOf(
      () => queues,
      () => ({ ...stateOf(), outages }),
    );
    const running = metricsOf(source, limits);
    await running.text();
    queues = all;
    for (const metrics of [running, metricsOf(source, limits)]) {
      const failing = (await metrics.text()).matchAll(/^gearmesh_queue_failing.*="(.*)",.*="(.*)"\} (\d)/gm);
      expect([...failing].map((match) => match.slice(1).join(' ')).sort()).toEqual([
        '(other) (other) 0',
        'ml (other) 2',
        'ml c 0',
        'ml d 0',
        'shop (other) 1',
        'shop y 0',
        'shop z 0',
      ]);
    }
  });

  it('gives a namespace with a quota its own series, also above the limit of namespaces', async () => {
    const names = ['first', 'second', 'third', 'limited'];
    const used = { jobs: 2, bytes: 0, functions: 1, running: 0 };
    const source = {
      ...sourceOf(() => names.map((namespace) => ({ ...queueOf('f'), namespace }))),
      namespaces: () =>
        names.map((name) => ({ name, used, quota: { ...NO_QUOTA, jobs: name === 'limited' ? 5 : 0 } })),
    };
    const text = await metricsOf(source, { functionsMax: 1, namespacesMax: 1 }).text();
    expect(text.match(/^gearmesh_namespace_.*kind="jobs".*/gm)).toEqual([
      'gearmesh_namespace_used{namespace="first",kind="jobs"} 2',
      'gearmesh_namespace_used{namespace="(other)",kind="jobs"} 4',
      'gearmesh_namespace_used{namespace="limited",kind="jobs"} 2',
      'gearmesh_namespace_quota{namespace="limited",kind="jobs"} 5',
    ]);
    expect(text).toContain('gearmesh_jobs_submitted_total{namespace="limited",function="(other)"}');
  });

  it.each([
    ['has no worker', {}, 30],
    ['has a worker', { workers: 1 }, 0],
    ['has a running job', { running: 1 }, 0],
    ['has only held jobs', { flow }, 0],
  ])('report the age of unserved jobs if one of them %s', async (_, more, seconds) => {
    const queues = [
      queueOf('served', { oldestWaitingWall: 1 }),
      queueOf('other', { workers: 0, running: 0, oldestWaitingWall: 70_000, ...more }),
    ];
    const { samples } = await scrape(
      sourceOf(() => queues),
      { functionsMax: 0, perNamespace: 0 },
    );
    expect(
      samples.get('gearmesh_queue_unserved_oldest_age_seconds{namespace="default",function="(other)"}'),
    ).toBe(seconds);
  });
});

describe('observed values', () => {
  it('are counted in cumulative buckets whose bounds are inclusive', () => {
    const histogram = new Histogram('h', [1, 2, 4]);
    for (const value of [0.5, 1, 1.001, 2, 4.001]) histogram.observe(value);
    histogram.observe(3);
    const of = Object.fromEntries(
      histogram
        .samples()
        .map((s) => [`${s.metricName}${s.labels.le === undefined ? '' : `:${s.labels.le}`}`, s.value]),
    );
    expect(of).toEqual({
      'h_bucket:1': 2,
      'h_bucket:2': 4,
      'h_bucket:4': 5,
      'h_bucket:+Inf': 6,
      h_sum: 0.5 + 1 + 1.001 + 2 + 4.001 + 3,
      h_count: 6,
    });
  });

  it('can be compared with the usual objectives for a function', async () => {
    const metrics = metricsOf(sourceOf(() => [queueOf('a')]));
    for (const seconds of [12, 29, 31]) metrics.started(seconds * 1_000_000, jobOf('a'));
    const { samples } = parse(await metrics.text());
    const within = (le: number) =>
      samples.get(`gearmesh_job_wait_seconds_bucket{namespace="default",function="a",le="${le}"}`);
    expect([1, 5, 10, 15, 30, 60].map(within)).toEqual([0, 0, 0, 1, 2, 3]);
  });

  it('are converted to seconds', async () => {
    const metrics = metricsOf();
    metrics.synced(2);
    metrics.proposed(30, 64);
    metrics.started(1_500_000, jobOf('a'));
    metrics.started(500_000, jobOf('a'));
    metrics.started(1_000_000, jobOf('b'));
    metrics.ended(2_000_000);
    metrics.ended(1_000_000);
    metrics.snapshotTaken(250, 1);
    metrics.snapshotFailed();
    const { samples } = parse(await metrics.text());
    expect(samples.get('gearmesh_wal_sync_seconds_sum')).toBe(0.002);
    expect(samples.get('gearmesh_wal_sync_seconds_bucket{le="0.0025"}')).toBe(1);
    expect(samples.get('gearmesh_wal_sync_seconds_bucket{le="0.001"}')).toBe(0);
    expect(samples.get('gearmesh_proposal_seconds_sum')).toBe(0.03);
    expect(samples.get('gearmesh_batch_answers_sum')).toBe(64);
    expect(samples.get('gearmesh_job_start_wait_seconds_sum')).toBe(3);
    expect(samples.get('gearmesh_job_start_wait_seconds_count')).toBe(3);
    expect(samples.get('gearmesh_job_total_seconds_sum')).toBe(3);
    expect(samples.get('gearmesh_snapshot_seconds_sum')).toBe(0.25);
    expect(samples.get('gearmesh_snapshots_failed_total')).toBe(1);
  });

  it('include changes of the leader and elections', async () => {
    const metrics = metricsOf();
    metrics.leaderChanged('n1', 5);
    metrics.leaderChanged('', 5);
    metrics.leaderChanged('n2', 7);
    const { samples } = parse(await metrics.text());
    expect(samples.get('gearmesh_raft_leader_changes_total')).toBe(2);
    expect(samples.get('gearmesh_raft_leader_losses_total')).toBe(1);
    expect(samples.get('gearmesh_raft_elections_total')).toBe(2);
  });

  it('have a limited number of series per counter', () => {
    const counter = new LabelledCounter(['method', 'code'], 3);
    for (let i = 0; i < 100; i++) counter.inc(`m${i % 10}`, 'OK');
    const samples = counter.samples();
    expect(samples).toHaveLength(4);
    expect(samples[0]).toEqual({ labels: { method: 'm0', code: 'OK' }, value: 10 });
    expect(samples[3]).toEqual({ labels: { method: '(other)', code: '(other)' }, value: 70 });
  });
});
