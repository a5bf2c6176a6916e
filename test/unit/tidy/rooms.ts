/**
 * The rooms of the code: folders, each with its purpose and with what it may import. The files of a room may always import one
 * another. docs/internals/code.md shows the rooms and their purposes.
 */
export interface Room {
  readonly purpose: string;
  /**
   * Rooms (`state`), single files (`state/errors`), or all rooms in a folder (`node/*`). The prefix `type` allows only
   * `import type`.
   */
  readonly imports: readonly string[];
  /** Packages, each with its subpaths; `node:*` for all modules of Node.js. */
  readonly packages: readonly string[];
}

const CONTRACT = 'type node/contract';
/** What an edge knows about TLS and access control. */
const SECURITY = ['type front/types', 'type access/types'];

export const ROOMS: Readonly<Record<string, Room>> = {
  'src/base': {
    purpose: 'bytes, ids, calendars, log events; the interfaces `Clock`, `Random` and `Log`',
    imports: [],
    packages: ['node:crypto'],
  },
  'src/state': {
    purpose:
      'the replicated state machine: jobs, queues, leases, sessions, schedules. No clock, no randomness, no I/O',
    imports: ['base'],
    packages: ['node:buffer', 'node:crypto', 'node:zlib'],
  },
  'src/consensus': {
    purpose: 'Raft behind a narrow interface, without I/O',
    imports: ['base'],
    packages: ['node:buffer', 'node:crypto', 'node:zlib', '@coaty/consensus.raft'],
  },
  'src/storage': {
    purpose:
      'the data directory: write-ahead log, snapshots, payload files, jobs that do not fit into memory',
    imports: ['base', 'type consensus/types', 'type state/stores'],
    packages: ['node:*'],
  },
  'src/front': {
    purpose: 'TLS for all ports: certificates, their reload, the budget of handshakes',
    imports: ['base'],
    packages: ['node:*'],
  },
  'src/peer': {
    purpose: 'frames and connections between nodes',
    imports: ['base', 'consensus', 'type front/types'],
    packages: ['node:*', 'ws', 'msgpackr'],
  },
  'src/node': {
    purpose: 'the lifecycle of a node: start, formation, operation, stop',
    imports: ['base', 'state', 'storage', 'peer', 'node/*'],
    packages: ['node:*'],
  },
  'src/node/contract': {
    purpose: 'the interface `NodeApi` for the edges; options and status of a node',
    imports: ['base', 'state', 'consensus', 'type storage', 'type peer'],
    packages: ['node:*'],
  },
  'src/node/replication': {
    purpose: 'writes and applies the Raft log; failover, reads, clocks, requests to other nodes',
    imports: ['base', 'state', 'consensus', 'storage', 'type peer', 'node/contract'],
    packages: ['node:*'],
  },
  'src/node/snapshots': {
    purpose: 'takes, sends and receives snapshots',
    imports: ['base', 'state', 'consensus', 'storage', 'type peer', 'node/contract'],
    packages: ['node:*'],
  },
  'src/node/blobs': {
    purpose: 'payload files outside the log: upload, copies on all nodes, reading',
    imports: ['base', 'state', 'type consensus', 'storage', 'type peer', 'node/contract'],
    packages: ['node:*'],
  },
  'src/node/archive': {
    purpose: 'serves backups from the snapshots, log and payload files of this node',
    imports: [
      'base',
      'state',
      'type consensus',
      'storage',
      'node/contract',
      'type node/replication',
      'type node/snapshots',
      'type node/blobs',
    ],
    packages: [],
  },
  'src/node/proposals': {
    purpose: 'proposals of changes: the batches of this node, and their order at the leader',
    imports: [
      'base',
      'state',
      'type consensus',
      'type peer',
      'node/contract',
      'type node/replication',
      'type node/snapshots',
    ],
    packages: ['node:*'],
  },
  'src/node/serving': {
    purpose: 'workers and watchers that are connected to this node',
    imports: ['base', 'state', 'node/contract', 'node/blobs', 'node/proposals'],
    packages: ['node:*'],
  },
  'src/node/engine': {
    purpose: 'combines the rooms above into one replica; the duties of a leader',
    imports: [
      'base',
      'state',
      'consensus',
      'storage',
      'type peer',
      'node/contract',
      'node/replication',
      'node/snapshots',
      'node/blobs',
      'node/archive',
      'node/proposals',
      'node/serving',
    ],
    packages: ['node:*'],
  },
  'src/node/cluster': {
    purpose: 'forming a cluster, changing its members, recovering it',
    imports: [
      'base',
      'state',
      'consensus',
      'storage',
      'type peer',
      'node/contract',
      'node/replication',
      'node/engine',
    ],
    packages: ['node:*'],
  },
  'src/node/calls': {
    purpose: 'implements `NodeApi`',
    imports: [
      'base',
      'state',
      'node/contract',
      'type node/replication',
      'node/blobs',
      'node/proposals',
      'node/serving',
      'type node/engine',
      'node/cluster',
    ],
    packages: ['node:*'],
  },
  'src/access': {
    purpose: 'identifies callers, and checks each call of `NodeApi` against their grants',
    imports: [
      'base',
      'state/errors',
      'state/types',
      'state/access/types',
      'state/access/names',
      'state/access/token-text',
      'type state/interface',
      'node/contract/permissions',
      'node/contract/operations/table',
      'node/contract/operations/schedule-sets',
      'node/contract/bulk',
      CONTRACT,
    ],
    packages: ['node:crypto'],
  },
  'src/access/credentials': {
    purpose: 'credentials from outside the cluster: the file of administrator tokens, and JWTs',
    imports: ['base', 'state/errors', 'state/access/names', 'type access/types'],
    packages: ['node:*', 'jose'],
  },
  'src/edges/grpc': {
    purpose: 'gRPC: decode, check, call one method of `NodeApi`, encode',
    imports: [
      'base',
      'proto',
      'state/errors',
      'state/limits',
      'state/setting-bounds',
      'state/types',
      'state/access/types',
      'state/access/names',
      'node/contract/operations/table',
      'node/contract/operations/schedule-sets',
      'node/contract/bulk',
      'state/jobs/error-signature',
      'type state/job-filter',
      CONTRACT,
      ...SECURITY,
    ],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/edges/gearman': {
    purpose: "Gearman's packets and text commands, answered through `NodeApi`",
    imports: ['base', 'state/errors', 'state/types', CONTRACT, ...SECURITY],
    packages: ['node:*'],
  },
  'src/live': {
    purpose: 'the server side of the dashboard: board, verdict, views, and the sessions of browsers',
    imports: [
      'base',
      'type state',
      'state/errors',
      'state/types',
      'state/access/names',
      'state/access/types',
      'state/jobs/error-signature',
      'state/schedules/types',
      'state/setting-bounds',
      'access/rights',
      'type access',
      CONTRACT,
    ],
    packages: [],
  },
  'src/edges/http': {
    purpose:
      'the HTTP port: routing, checks of browsers, files and WebSocket of the dashboard, metrics, probes',
    imports: [
      'base',
      'state/errors',
      'state/access/types',
      'edges/http/v1',
      'type live',
      'live/protocol',
      CONTRACT,
      ...SECURITY,
    ],
    packages: ['node:*', 'ws'],
  },
  'src/edges/http/v1': {
    purpose: 'the plain HTTP API; it uses the checks of the gRPC edge',
    imports: [
      'base',
      'proto',
      'client/convert',
      'client/group-convert',
      'client/job-rules',
      'client/json-shapes',
      'client/rule-options',
      'client/schedule-convert',
      'schedule-file/declaration',
      'node/contract/operations/schedule-sets',
      'state/errors',
      'state/setting-bounds',
      'state/types',
      'edges/grpc',
      'edges/http/request-access',
      CONTRACT,
      ...SECURITY,
    ],
    packages: ['node:*'],
  },
  'src/dashboard': {
    purpose: 'the pages of the dashboard, which run in a browser',
    imports: [
      'base/command-line',
      'base/durations',
      'live/protocol',
      'live/view-types',
      'live/group-types',
      'live/phrases',
    ],
    packages: ['preact', 'uplot'],
  },
  'src/config': {
    purpose: 'the table of all settings, and how a node reads them',
    imports: ['base', 'state/setting-bounds', 'state/types'],
    packages: ['node:*', 'yaml'],
  },
  'src/obs': {
    purpose: 'metrics and the logger',
    imports: ['base', 'state/types', CONTRACT],
    packages: ['node:*', 'pino', 'prom-client'],
  },
  'src/server': {
    purpose: 'the server process: memory, file descriptors, listeners; it connects all rooms',
    imports: [
      'base',
      'config',
      'obs',
      'storage',
      'front',
      'peer',
      'node',
      'access',
      'access/credentials',
      'edges/*',
      'live',
      'state/errors',
    ],
    packages: ['node:*'],
  },
  'src/client': {
    purpose: 'the SDK for clients, `gearmesh/client`',
    // package.json lists these files of `base` for the package.
    imports: ['proto', 'type base/fields', 'base/decode-text', 'base/random', 'base/similar', 'base/ulid'],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/worker': {
    purpose: 'the SDK for workers, `gearmesh/worker`',
    imports: ['proto', 'type base/fields', 'base/cut-text', 'base/printable', 'client'],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/opentelemetry': {
    purpose: 'middleware that traces submissions and handlers, `gearmesh/opentelemetry`',
    imports: ['client', 'worker'],
    packages: ['@opentelemetry/api'],
  },
  'src/testing': {
    purpose: 'tools for the tests of applications, `gearmesh/testing`',
    imports: ['proto', 'client', 'worker'],
    packages: ['node:*'],
  },
  'src/launcher': {
    purpose: 'the root process of `gearmesh agent`: reads its file, starts and kills commands',
    imports: [
      'base',
      'config/option',
      'config/file-text',
      'client/addresses',
      'type worker/job',
      'server/exit-codes',
    ],
    packages: ['node:*', 'yaml'],
  },
  'src/agent': {
    purpose: 'the unprivileged process of `gearmesh agent`: session, payloads, results, status',
    imports: [
      'client/json-shapes',
      'client/timers',
      'worker',
      'base/durations',
      'server/exit-codes',
      'launcher/messages',
      'launcher/job-facts',
      'launcher/log',
    ],
    packages: ['node:*', 'prom-client'],
  },
  'src/schedule-file': {
    purpose: 'reads the file that declares a set of schedules, for the command line and the HTTP API',
    imports: ['base', 'client/payload', 'client/schedule-types', 'config/file-text'],
    packages: ['yaml'],
  },
  'src/outbox': {
    purpose: 'the table of the outbox in PostgreSQL, and the relay that moves its rows into the cluster',
    imports: ['base/ulid', 'client'],
    packages: ['node:*', 'pg'],
  },
  'src/cli': {
    purpose:
      'the command `gearmesh`; except for `server`, `dev` and `demo`, it uses the cluster only as a client',
    imports: [
      'base',
      'state/errors',
      'state/types',
      'state/access/audit-hash',
      'state/access/names',
      'state/access/types',
      'front/identity',
      'front/pem-file',
      'live/phrases',
      'live/protocol',
      'live/restart-check',
      'live/view-types',
      'live/waiting',
      'launcher',
      'agent',
      'config',
      'schedule-file',
      'outbox',
      'client',
      'worker',
      'server',
      'edges/gearman',
    ],
    packages: ['node:*', 'commander', 'ws', '@peculiar/x509', 'reflect-metadata'],
  },
  cmd: {
    purpose: 'the entry point',
    imports: ['base/node-versions', 'cli', 'launcher', 'agent'],
    packages: ['node:*'],
  },
  proto: {
    purpose: 'the public API in protobuf, and the code generated from it',
    imports: [],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'test/checker': {
    purpose: 'checks the history of clients and workers against the guarantees',
    imports: ['base', 'type state/access/types'],
    packages: ['node:crypto'],
  },
  'test/simulator': {
    purpose: 'simulates whole clusters in virtual time, with faults; a seed determines the run',
    imports: [
      'base',
      'state',
      'type consensus',
      'storage',
      'peer',
      'node',
      'node/snapshots',
      CONTRACT,
      'access',
      'checker',
    ],
    packages: ['node:*'],
  },
};
