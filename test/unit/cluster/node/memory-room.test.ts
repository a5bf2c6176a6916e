import { expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/** A cluster in which the namespace `default` has 300 functions. */
async function crowded() {
  const fixture = await SimFixture.started(1);
  const submit = async ({ node }: SimNode, namespace: string, ...all: Parameters<typeof jobSpec>[0][]) => {
    const specs = all.map((fields) => jobSpec({ id: node!.newJobId(), ...fields }));
    const call = node!.submit(namespace, specs, { allOrNothing: false });
    const error = await fixture.settled(
      call.then(
        ([result]) => result!.error,
        (thrown) => thrown,
      ),
    );
    return error?.metadata.limit ?? 'ok';
  };
  await submit(fixture.leader, 'default', ...Array.from({ length: 300 }, (_, i) => ({ function: `f${i}` })));
  const fill = (nodes: readonly SimNode[], share: number) => {
    for (const node of nodes) node.memoryShare = share;
    return fixture.pass(500);
  };
  return { fixture, submit, fill };
}

const FULL = 'memory-limit-bytes';

it.each([
  [0.5, ['ok', 'ok', 'ok', 'ok', 'ok']],
  [0.9, [FULL, FULL, 'ok', 'ok', 'ok']],
  [1.1, [FULL, FULL, FULL, FULL, 'ok']],
])(
  'at a share of %f, a new function, a key, a plain job, a small namespace and a repetition get %j',
  async (share, answers) => {
    const { fixture, submit, fill } = await crowded();
    const { leader } = fixture;
    const id = await fixture.submit(leader, { key: 'k' });
    await fill(fixture.others(leader), share);
    expect([
      await submit(leader, 'default', { function: 'new' }),
      await submit(leader, 'default', { key: 'new' }),
      await submit(leader, 'default', {}),
      await submit(leader, 'shop', { key: 'new' }),
      await submit(leader, 'default', { id, key: 'k' }),
    ]).toEqual(answers);
  },
);

it('a single full node rejects only its own callers, until it has room again', async () => {
  const { fixture, submit, fill } = await crowded();
  const { leader, follower } = fixture;
  await fill([follower], 1.1);
  expect([await submit(leader, 'default', {}), await submit(follower, 'default', {})]).toEqual(['ok', FULL]);
  await fill([follower], 0.5);
  expect(await submit(follower, 'default', {})).toBe('ok');
});

it('old ended jobs give up their keys before memory is low', async () => {
  const { fixture, submit, fill } = await crowded();
  const { leader } = fixture;
  await submit(
    leader,
    'default',
    ...Array.from({ length: 5_030 }, (_, i) => ({ key: `k${i}`, startDeadlineWall: 1 })),
  );
  await fill([leader], 0.75);
  const ended = () => fixture.core(leader).counts().jobs - 300;
  await fixture.pass(55_000);
  expect(ended()).toBe(5_030);
  await fixture.pass(10_000);
  expect(ended()).toBe(5_000);
  await fixture.until(() => fixture.agree());
});

it('while memory is low, a node rejects a watcher above 1,000, and a worker that would make too many offers', async () => {
  const { fixture, fill } = await crowded();
  const { leader } = fixture;
  const api = leader.node!;
  const id = await fixture.submit(leader);
  const nothing = (): void => {};
  const watcher = { state: nothing, progress: nothing, data: nothing, dataGap: nothing, failed: nothing };
  const watch = () =>
    api.watchJob('default', id, { ...watcher }, { consistency: 'eventual', minRevision: 0 });
  for (let i = 0; i < 67; i++) await fixture.worker(leader, 0);
  await fill([leader], 0.9);
  for (let i = 0; i < 1_000; i++) await watch();
  await expect(watch()).rejects.toMatchObject({ metadata: { limit: FULL } });
  const functions = Array.from({ length: 300 }, (_, i) => ({
    name: `f${i}`,
    concurrency: 0,
    runTimeoutMs: 0,
  }));
  const open = { namespace: 'default', name: 'w', functions, resumable: true, credit: 0 };
  await expect(fixture.settled(api.openSession(open, {} as never))).rejects.toMatchObject({
    metadata: { limit: FULL },
  });
  await fixture.worker(leader, 0);
});

it('rejects a call whose new functions would not fit into the free memory', async () => {
  const { fixture, submit, fill } = await crowded();
  await fill([fixture.leader], 0.999);
  const jobs = (count: number) => Array.from({ length: count }, (_, i) => ({ function: `f${i}` }));
  expect(await submit(fixture.leader, 'shop', ...jobs(300))).toBe(FULL);
  expect(await submit(fixture.leader, 'shop', ...jobs(100))).toBe('ok');
});

it('while memory is full, a limit for a new function is rejected', async () => {
  const { fixture, fill } = await crowded();
  await fill([fixture.leader], 1.1);
  const limit = (fn: string) => {
    const request = {
      namespace: 'default',
      name: fn,
      reach: null,
      functions: [fn],
      change: { runningMax: 1 },
      pauseMs: undefined,
    };
    return fixture.settled(fixture.leader.node!.change('setSharedLimit', request, {}));
  };
  await expect(limit('new')).rejects.toMatchObject({ metadata: { limit: FULL } });
  await limit('f1');
});
