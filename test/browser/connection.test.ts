/** Goal: an open page survives new leaders and failed nodes, and never presents old data or an uncertain outcome as the truth. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { RealCluster, type RealNode } from '../support/real-cluster.js';
import { testActions } from './action-cases.js';
import { NO_CHROMIUM } from './chromium.js';
import { startNodes } from './nodes.js';
import { openThroughProxy } from './proxy.js';
import { PATIENT, useStage } from './stage.js';

describe.skipIf(NO_CHROMIUM)('an open page', () => {
  const stage = useStage(() => RealCluster.prepare());

  async function openAt(node: RealNode): Promise<void> {
    stage.tab.expectFailures();
    await startNodes(stage.cluster);
    await stage.tab.page.goto(`http://${node.http}/`);
    await stage.tab.shows(`Live from ${node.name}`, 'header');
  }

  testActions(stage, [
    {
      name: 'transfer',
      button: 'Make leader',
      confirmation: 'dialog',
      async prepare() {
        const { cluster, tab } = stage;
        const next = (await cluster.followers())[0]!;
        await tab.go('cluster');
        await expect
          .poll(() => tab.button('Make leader').first().getAttribute('title'), PATIENT)
          .toContain(next.name);
        return async () => (await cluster.leader()) === next;
      },
    },
  ]);

  test('works below a path of a proxy, and calls no restart safe while the proxy fails', async () => {
    const { tab, cluster } = stage;
    let isCut = false;
    const cut = await openThroughProxy(tab, cluster.nodes[0]!, { admit: () => (isCut ? null : {}) });
    await tab.shows('Everything is healthy');
    await tab.go('cluster');
    await tab.shows(/can lose 1 node.*Safe/);
    // Behind a proxy, the page knows no other node. Its last data is that of a healthy cluster.
    tab.expectFailures();
    isCut = true;
    cut();
    await tab.shows(/^ClusterThe present state is unknown/);
    expect(await tab.page.textContent('main')).not.toMatch(/lose|Safe/);
    await tab.inspect('cluster-unknown');
    isCut = false;
    await tab.shows(/can lose 1 node.*Safe/);
  });

  test('asks for a reload when it reaches a node of another version or protocol', {
    tags: 'long',
  }, async () => {
    const { tab, cluster } = stage;
    const context = await tab.page.context().browser()!.newContext();
    onTestFinished(() => context.close());
    const page = await context.newPage();
    let change = (message: string): string => message;
    let cut = async (): Promise<void> => {};
    await page.routeWebSocket(/live$/, (socket) => {
      const server = socket.connectToServer();
      socket.onMessage((message) => server.send(change(String(message))));
      server.onMessage((message) => socket.send(change(String(message))));
      cut = () => socket.close();
    });
    await page.goto(`http://${cluster.nodes[0]!.http}/`);
    for (const [from, to, text] of [
      [/"version":"[^"]*"/, '"version":"9.9.9"', 'This node runs version 9.9.9.'],
      [/"protocol":\d+/, '"protocol":999', 'This node runs another version.'],
    ] as const) {
      await page.getByText('Live from').waitFor();
      change = (message) => message.replace(from, to);
      await cut();
      await page.getByText(text).waitFor();
      change = (message) => message;
      await Promise.all([
        page.waitForEvent('load'),
        page.getByRole('button', { name: 'Reload the page' }).click(),
      ]);
    }
    await page.getByText('Live from').waitFor();
    expect(await page.locator('.notice').count()).toBe(0);
  });

  test('continues with another node when the leader is killed, and can act there', async () => {
    const { tab, cluster, shop } = stage;
    const leader = await cluster.leader();
    await openAt(leader);
    await leader.end('SIGKILL');
    await tab.shows(new RegExp(`Live from (?!${leader.name})`), 'header');
    await tab.shows(`${leader.name} is offline`);
    await shop.client.submit('after-failover');
    await tab.page.getByRole('link', { name: 'after-failover' }).click();
    await tab.button('Pause').click();
    await tab.button('Pause', 'dialog').click();
    await tab.button('Resume').waitFor();
    await tab.go('cluster');
    await tab.shows(/cannot lose a node.*Not safe/);
    await tab.inspect('node-offline');
  });

  test('leaves a node that hangs, and does not repeat an unanswered action', { tags: 'long' }, async () => {
    const { tab, cluster, shop } = stage;
    const node = (await cluster.followers())[0]!;
    await openAt(node);
    await shop.client.submit('uncertain');
    await shop.client.queues.pause('uncertain');
    await tab.go('function', { function: 'uncertain' });
    await tab.button('Resume').waitFor();
    node.signal('SIGSTOP');
    await tab.button('Resume').click();
    await tab.watchSilence();
    await tab.shows('Could not confirm whether the action was applied', '.outcome');
    await tab.shows(new RegExp(`Live from (?!${node.name})`), 'header');
    await node.end('SIGKILL');
    await tab.inspect('outcome-unknown');
    await tab.page.getByRole('link', { name: 'Check now' }).click();
    await tab.shows('Paused');
    expect(tab.sent.filter((message) => message.includes('"do":"resume"'))).toHaveLength(1);
    expect((await shop.client.queues.get('uncertain')).paused).toBe(true);
  });

  test('reports a missing leader, then old data, and recovers after all nodes have restarted', {
    tags: 'long',
  }, async () => {
    const { tab, cluster, shop } = stage;
    const [own, ...others] = cluster.nodes;
    await openAt(own!);
    for (const node of others) await node.end('SIGKILL');
    await tab.shows(/No leader for .* New jobs are not accepted/, '.notice');
    await tab.inspect('no-leader');
    await own!.end('SIGKILL');
    await tab.shows(/Connection to n1 lost. Data from .*\d\d:\d\d:\d\d/, '.notice');
    await tab.shows(/^OverviewThe present state is unknown/);
    await tab.inspect('connection-lost');
    await startNodes(cluster);
    await shop.client.submit('after-restart');
    await tab.shows(/3 of 3.*after-restart/);
    await tab.page.locator('.notice').waitFor({ state: 'detached' });
  });
});
