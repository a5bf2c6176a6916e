// @module-tag long
/** Goal: the tools and the metrics name the CPU while a real node lacks it, and the node stays ready. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { gearmesh } from '../support/cli.js';
import { LivePage } from '../support/live-page.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

it('reports the overload of a node that runs for 10 ms of every 200 ms, and its end', async () => {
  // The node measures the lateness of its heartbeats. At the 200 ms of other tests, they would match the pauses and be on time.
  const cluster = await RealCluster.start({ nodes: 1, flags: ['--heartbeat-ms', '50'] });
  onTestFinished(() => cluster.remove());
  const node = cluster.node('n1');
  const run = (...words: string[]) => gearmesh([...words, '--endpoint', node.grpc, '--timeout', '1m']);
  const metricIs = (value: number) =>
    until(WAIT_MS, async () =>
      (await node.text('/metrics')).includes(`\ngearmesh_node_overloaded ${value}\n`),
    );

  let isStarved = true;
  const starving = (async () => {
    while (isStarved) {
      node.signal('SIGSTOP');
      await sleep(190);
      node.signal('SIGCONT');
      await sleep(10);
    }
  })();
  try {
    await node.logged(['node.overloaded']);
    await metricIs(1);
    expect(await run('status')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^n1 +leader +serving .*^warning: n1 is overloaded: .* CPU cores/ms),
    });
    const { nodes } = JSON.parse((await run('cluster', 'status', '--json')).stdout);
    expect(nodes).toMatchObject([{ condition: 'serving', overload: expect.stringContaining('CPU cores') }]);
    const doctor = await run('doctor');
    expect(doctor.code).toBe(0);
    expect(doctor.stdout).toMatch(
      /^warning +cpu +n1: overloaded: .* CPU cores.*\n +→ raise or remove the CPU limit/m,
    );
    expect(doctor.stdout).not.toContain('faster disk');
    const page = await LivePage.open(node.http);
    const { problems } = await page.view({ view: 'status' }).finally(() => page.close());
    expect(problems).toMatchObject([{ kind: 'node-overloaded', severity: 'warning' }]);
    expect(await node.probe('/readyz')).toBe(200);
  } finally {
    isStarved = false;
    await starving;
  }

  await metricIs(0);
  expect((await run('doctor')).stdout).toMatch(/^ok +cpu +n1: not overloaded/m);
});
