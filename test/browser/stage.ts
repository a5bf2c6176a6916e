import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { type RealCluster, WAIT_MS } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { launch } from './chromium.js';
import { startNodes } from './nodes.js';
import { Shop } from './shop.js';
import { Tab } from './tab.js';

/** The program as the package contains it. It starts faster than the compiled modules. */
const PROGRAM = join(ROOT, 'dist/gearmesh.mjs');

/** Options of `expect.poll`. */
export const PATIENT = { timeout: WAIT_MS };

export interface Stage {
  readonly cluster: RealCluster;
  readonly shop: Shop;
  /** Has loaded the dashboard from the first node. */
  readonly tab: Tab;
}

/** Gives the tests of a suite one cluster and one browser. Each test fails if the tab has recorded a fault. */
export function useStage(prepare: () => Promise<RealCluster>): Stage {
  const stage = {} as Stage;
  const cleanups: (() => Promise<void>)[] = [];
  beforeAll(async () => {
    const cluster = await prepare();
    cleanups.unshift(() => cluster.remove());
    for (const node of cluster.nodes) {
      node.program = PROGRAM;
      node.start();
    }
    const browser = await launch();
    cleanups.unshift(() => browser.close());
    const tab = await Tab.open(browser, cluster);
    await startNodes(cluster);
    const shop = new Shop(cluster);
    cleanups.unshift(() => shop.close());
    Object.assign(stage, { cluster, shop, tab });
    await tab.page.goto(`${cluster.credentials.tls ? 'https' : 'http'}://${cluster.nodes[0]!.http}/`);
  });
  afterEach(() => expect(stage.tab.takeFaults()).toEqual([]));
  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
  });
  return stage;
}

/** Runs a copied command in bash. */
export function paste(line: string, environment: Record<string, string> = {}): ShellLine {
  return new ShellLine(`gearmesh() { "$NODE" "$PROGRAM" "$@"; }\n${line}`, {
    cwd: ROOT,
    environment: { NODE: process.execPath, PROGRAM, ...environment },
  });
}
