import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import {
  Cluster,
  ClusterServiceService,
  NodeRole,
  RecoverNodeResponse,
  Settings,
} from '../../../proto/gen/gearmesh/v1/cluster.js';
import { HEADER_BYTES, PACKET_TYPE, response } from '../../../src/server/api/gearman/packets.js';

/** Server on the loopback interface that replaces a cluster of several nodes, or a gearmand. */
export interface StandIn {
  readonly address: string;
  close(): void;
}

const serving = (name: string) => ({ name, role: NodeRole.FOLLOWER, reachable: true, up: true });

/** Starts a server for the calls that need a cluster of several nodes. */
export async function standInCluster(): Promise<StandIn> {
  const server = new Server();
  server.addService(ClusterServiceService, {
    transferLeadership: (_: unknown, answer: (error: null, value: object) => void) =>
      answer(null, { leader: 'n2', term: 2, revision: '0-1' }),
    replaceNode: changeNodes,
    addNodes: changeNodes,
    removeNodes: changeNodes,
    promoteNode: changeNodes,
    raiseFeatureLevel: (_: unknown, answer: (error: null, value: object) => void) =>
      answer(null, { featureLevel: 2, revision: '0-1' }),
    recoverNode: (_: unknown, answer: (error: null, value: object) => void) =>
      answer(null, RecoverNodeResponse.fromPartial({ node: 'n2', losses: ['a log entry'], others: ['n1'] })),
    // Like the response of a release with fewer settings.
    getSettings: (_: unknown, answer: (error: null, value: object) => void) =>
      answer(null, { settings: Settings.fromPartial({ jobsMax: 8 }) }),
    getCluster: (_: unknown, answer: (error: null, value: object) => void) =>
      answer(null, Cluster.fromPartial({ leader: 'n1', nodes: ['n1', 'n2', 'n3'].map(serving) })),
  });
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return { address: `127.0.0.1:${port}`, close: () => server.forceShutdown() };
}

const TEXT_ANSWERS: Readonly<Record<string, string>> = {
  version: 'OK 1.1.20\n',
  getpid: 'OK 1\n',
  status: 'old\t0\t0\t0\n.\n',
  'show jobs': '.\n',
};

/** Starts a server that answers like a gearmand with one function and no jobs. */
export async function standInGearmand(): Promise<StandIn> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    let received = Buffer.alloc(0);
    socket.on('error', () => {});
    socket.on('data', (bytes: Buffer) => {
      received = Buffer.concat([received, bytes]);
      while (received.length > 0) {
        const isText = received[0] !== 0;
        const end = isText
          ? received.indexOf('\n') + 1
          : received.length < HEADER_BYTES
            ? 0
            : HEADER_BYTES + received.readUInt32BE(8);
        if (end === 0 || end > received.length) return;
        const request = received.subarray(0, end);
        received = received.subarray(end);
        if (isText) socket.write(TEXT_ANSWERS[request.toString().trim()] ?? 'ERR unknown_command\n');
        else if (request.readUInt32BE(4) === PACKET_TYPE.ECHO_REQ)
          socket.write(response(PACKET_TYPE.ECHO_RES, ['']));
        else if (request.readUInt32BE(4) === PACKET_TYPE.GRAB_JOB_ALL)
          socket.write(response(PACKET_TYPE.NO_JOB));
      }
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}

function changeNodes(call: { write(value: object): void; end(): void }): void {
  call.write({ line: 'done', revision: '0-1' });
  call.end();
}
