import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';

const FILES_MAX = 256;
const MIB = 2 ** 20;

/**
 * Goal: if a client opens connections and never closes them, other clients may be refused, but the node can still open
 * its own files (docs/operating/sizes.md).
 */
describe('a node with a low limit of open files', () => {
  let cluster: RealCluster;
  const leaked: Socket[] = [];

  afterEach(async () => {
    for (const socket of leaked.splice(0)) socket.destroy();
    await cluster.remove();
  });

  it('keeps writing log and snapshots while connections leak at the Gearman, peer and gRPC ports', async () => {
    cluster = await RealCluster.start({
      nodes: 1,
      wrap: () => ['bash', '-c', `ulimit -n ${FILES_MAX}; exec "$@"`, 'bash'],
      flags: [
        '--segment-bytes',
        String(4 * MIB),
        '--snapshot-log-bytes',
        String(4 * MIB),
        '--keep-log-bytes',
        '0',
      ],
    });
    const [node] = cluster.nodes;
    const client = cluster.client();
    const submit = () => client.submit('f', Buffer.alloc(50_000));
    await submit();
    for (const address of [node!.gearman, node!.peer, node!.grpc]) {
      const [host, port] = address.split(':') as [string, string];
      const sockets = Array.from({ length: FILES_MAX }, () =>
        connect(Number(port), host).on('error', () => {}),
      );
      leaked.push(...sockets);
      // Refused connections are accepted first and then closed.
      await Promise.all(
        sockets.map((socket) => Promise.race([once(socket, 'connect'), once(socket, 'close')])),
      );
    }
    await node!.logged(['refused connections of clients: too many open files', '"listener":"gearman"']);
    expect(node!.openFiles()).toBeLessThan(FILES_MAX - 32);
    for (let i = 0; i < 20; i++) await Promise.all(Array.from({ length: 10 }, submit));
    await node!.logged(['snapshot.taken']);
    expect(node!.running).toBe(true);
    expect(await node!.text('/metrics')).toMatch(
      /gearmesh_connections_refused_total\{listener="gearman"\} [1-9]/,
    );
    await client.close();
  });
});
