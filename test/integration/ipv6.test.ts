/** Goal: nodes with the listen addresses of the manifests work in pods that have an IPv6 address. */
import { networkInterfaces } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { freePorts } from '../support/ports.js';
import { SecureCluster } from '../support/secure-cluster.js';

const HAS_IPV6 = Object.values(networkInterfaces()).some((all) => all!.some((one) => one.address === '::1'));

it.runIf(HAS_IPV6)('two nodes with TLS form a cluster and run a job over IPv6', async () => {
  const ports = await freePorts(8);
  const at = (): string => `[::1]:${ports.pop()}`;
  const addresses = [1, 2].map(() => ({ grpc: at(), peer: at(), http: at(), gearman: at() }));
  const secure = await SecureCluster.prepare({ addresses, environment: { GEARMESH_POD_IP: '::1' } });
  const { cluster } = secure;
  onTestFinished(() => cluster.remove());
  for (const node of cluster.nodes) {
    node.flags = [
      ...(await secure.flagsFor(node, { hosts: ['::1'] })),
      ...(['grpc', 'peer', 'http'] as const).map(
        (key) => `--listen-${key}=${node[key].replace('[::1]', '0.0.0.0')}`,
      ),
    ];
  }
  await cluster.launch();
  const client = cluster.client({ only: 'n1' });
  onTestFinished(() => client.close());
  const worker = new Worker({ ...cluster.credentials, endpoints: cluster.node('n2').grpc });
  onTestFinished(async () => void (await worker.stop()));
  await worker.handle('echo', (job) => job.text()).start();
  expect(await (await client.run('echo', 'six').result).text()).toBe('six');

  // A node that joins later has only these stored addresses.
  const { nodes } = await client.cluster.get();
  expect(nodes.map((node) => node.peerAddress)).toEqual(addresses.map(({ peer }) => peer));
  // Commands in the pod and forwarded ports use IPv4.
  expect((await fetch(`http://${addresses[0]!.http.replace('[::1]', '127.0.0.1')}/livez`)).status).toBe(200);
});
