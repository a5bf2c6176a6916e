import { join } from 'node:path';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';

/** With these settings, a slow machine ends no lease. */
export const PATIENT = { sessionGraceMs: 600_000, ackTimeoutMs: 600_000 };

/** The real nodes that the scenarios of one test file share. Each cluster starts at its first use. */
export class RealNodes {
  readonly #started = new Map<string, Promise<RealCluster | SecureCluster>>();
  /** Resolves when the latest borrower of the cluster with this name has returned it. */
  readonly #returned = new Map<string, Promise<void>>();
  /** Resolves when the latest start has ended. Clusters start in turn, because all at once exceed their time limit. */
  #latest: Promise<unknown> = Promise.resolve();

  /** One node that is never stopped. */
  plain(): Promise<RealCluster> {
    return this.#once('plain', async () => patient(await RealCluster.start({ nodes: 1 })));
  }

  /** One node with TLS and access control. */
  secure(): Promise<SecureCluster> {
    return this.#once('secure', async () => {
      const secure = await SecureCluster.start({ nodes: 1 });
      await patient(secure.cluster);
      return secure;
    });
  }

  /** One node whose clock is ahead of this machine. */
  skewed(hours: number): Promise<RealCluster> {
    return this.#once(`skewed ${hours}`, () =>
      RealCluster.start({
        nodes: 1,
        nodeFlags: ['--import', join(ROOT, 'test/support/releases/clock.mjs')],
        environment: { RECORDED_AT: new Date(Date.now() + hours * 3_600_000).toISOString() },
      }),
    );
  }

  /** Lends running nodes until `returned` resolves. Borrowers with the same name get the same nodes, in turn. */
  async borrow(name: string, nodes: number, returned: Promise<void>): Promise<RealCluster> {
    const before = this.#returned.get(name);
    this.#returned.set(name, returned);
    await before;
    const cluster = await this.#once(name, () => RealCluster.start({ nodes }));
    for (const node of cluster.nodes) {
      if (node.running) node.signal('SIGCONT');
      else node.start();
    }
    await cluster.ready();
    return patient(cluster);
  }

  async remove(): Promise<void> {
    for (const started of await Promise.allSettled(this.#started.values()))
      if (started.status === 'fulfilled') await started.value.remove();
  }

  #once<T extends RealCluster | SecureCluster>(name: string, start: () => Promise<T>): Promise<T> {
    if (!this.#started.has(name)) {
      const started = this.#latest.then(start);
      this.#started.set(name, started);
      this.#latest = started.catch(() => {});
    }
    return this.#started.get(name) as Promise<T>;
  }
}

async function patient(cluster: RealCluster): Promise<RealCluster> {
  const client = cluster.client();
  await client.cluster.changeSettings(PATIENT).finally(() => client.close());
  return cluster;
}
