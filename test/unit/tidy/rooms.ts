/** The six folders of `src`, each with the others that it may import. The table of rooms narrows this rule. */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  shared: [],
  cluster: ['shared'],
  server: ['shared', 'cluster'],
  dashboard: ['shared', 'server'],
  sdk: ['shared'],
  tools: ['shared', 'cluster', 'server', 'sdk'],
};

/**
 * The rooms of the code: folders, each with its purpose and with what it may import. The files of a room may always import one
 * another. docs/internals/code.md shows the rooms and their purposes.
 */
export interface Room {
  readonly purpose: string;
  /**
   * Rooms (`state`), single files (`state/errors`), or all rooms in a folder (`node/*`). The prefix `type` allows only
   * `import type`. Names omit the first folder below `src`. Each room may import `src/shared/common`.
   */
  readonly imports: readonly string[];
  /** Packages, each with its subpaths; `node:*` for all modules of Node.js. */
  readonly packages: readonly string[];
}

const CONTRACT = 'type node/contract';
/** What an edge knows about TLS and access control. */
const SECURITY = ['type tls/types', 'type access/types'];
/** What the gRPC and HTTP APIs know about a node. */
const API = [
  'base',
  'proto',
  'state/errors',
  'state/levels',
  'state/limits',
  'state/settings/setting-bounds',
  'state/types',
  'state/access/types',
  'state/access/names',
  'node/operations/table',
  'node/operations/schedule-sets',
  'node/contract/bulk',
  'node/operations/in-doubt',
  'state/jobs/error-signature',
  'type state/inspect/job-filter',
  CONTRACT,
  ...SECURITY,
  'node/operations/step-values',
];

export const ROOMS: Readonly<Record<string, Room>> = {
  'src/shared/common': {
    purpose:
      'the helpers that the SDK uses too, and that the package therefore contains: ids, texts, frames, `Random`',
    imports: [],
    packages: ['node:crypto', 'node:net', '@bufbuild/protobuf'],
  },
  'src/shared/base': {
    purpose: 'bytes, calendars, log events; the interfaces `Clock` and `Log`',
    imports: [],
    packages: ['node:crypto', 'node:events', 'node:net', '@bufbuild/protobuf'],
  },
  'src/cluster/state': {
    purpose:
      'the replicated state machine: jobs, queues, leases, sessions, schedules. No clock, no randomness, no I/O',
    imports: ['base'],
    packages: ['node:buffer', 'node:crypto', 'node:zlib'],
  },
  'src/cluster/consensus': {
    purpose: 'Raft behind a narrow interface, without I/O',
    imports: ['base'],
    packages: ['node:buffer', 'node:crypto', 'node:zlib', '@coaty/consensus.raft'],
  },
  'src/cluster/storage': {
    purpose:
      'the data directory: write-ahead log, snapshots, payload files, jobs that do not fit into memory',
    imports: ['base', 'type consensus/types', 'type state/stores'],
    packages: ['node:*'],
  },
  'src/shared/tls': {
    purpose: 'TLS for all ports: certificates, their reload, the budget of handshakes',
    imports: ['base'],
    packages: ['node:*'],
  },
  'src/cluster/peer': {
    purpose: 'frames and connections between nodes',
    imports: ['base', 'consensus', 'type tls/types'],
    packages: ['node:*', 'ws', 'msgpackr'],
  },
  'src/cluster/node': {
    purpose: 'the lifecycle of a node: start, formation, operation, stop',
    imports: ['base', 'state', 'consensus', 'storage', 'peer', 'node/*'],
    packages: ['node:*'],
  },
  'src/cluster/node/contract': {
    purpose: 'the interface `NodeApi` for the edges, its permissions, and the options of a node',
    imports: [
      'type base',
      'type state',
      'type consensus',
      'type storage',
      'type peer',
      'type node/operations/table',
    ],
    packages: [],
  },
  'src/cluster/node/operations': {
    purpose: 'the table of changes: for each its permission, its command, and the errors for its refusals',
    imports: ['base', 'state', CONTRACT],
    packages: ['node:zlib'],
  },
  'src/cluster/node/known': {
    purpose: 'the local view of the cluster: members, their status, clocks, disk space and memory',
    imports: ['base', 'state', 'consensus', 'type peer', 'node/contract'],
    packages: [],
  },
  'src/cluster/node/replication': {
    purpose: 'writes and applies the Raft log; failover, reads, clocks, requests to other nodes',
    imports: ['base', 'state', 'consensus', 'storage', 'type peer', CONTRACT, 'node/known'],
    packages: ['node:*'],
  },
  'src/cluster/node/snapshots': {
    purpose: 'takes, sends and receives snapshots',
    imports: ['base', 'state', 'consensus', 'storage', 'type peer', CONTRACT, 'type node/known'],
    packages: ['node:*'],
  },
  'src/cluster/node/blobs': {
    purpose: 'payload files outside the log: upload, copies on all nodes, reading',
    imports: [
      'base',
      'state',
      'type consensus',
      'storage',
      'type peer',
      CONTRACT,
      'node/known',
      'node/operations',
    ],
    packages: ['node:*'],
  },
  'src/cluster/node/archive': {
    purpose: 'serves backups from the snapshots, log and payload files of this node',
    imports: [
      'base',
      'state',
      'type consensus',
      'storage',
      CONTRACT,
      'type node/known',
      'type node/replication',
      'type node/snapshots',
      'type node/blobs',
    ],
    packages: [],
  },
  'src/cluster/node/proposals': {
    purpose: 'proposals of changes: the batches of this node, and their order at the leader',
    imports: [
      'base',
      'state',
      'type consensus',
      'type peer',
      CONTRACT,
      'type node/known',
      'node/operations',
      'type node/replication',
      'type node/snapshots',
    ],
    packages: ['node:*'],
  },
  'src/cluster/node/serving': {
    purpose: 'workers and watchers that are connected to this node',
    imports: ['base', 'state', CONTRACT, 'node/known', 'node/operations', 'node/blobs', 'node/proposals'],
    packages: ['node:*'],
  },
  'src/cluster/node/members': {
    purpose: 'adding, removing, replacing and finding the members of a running cluster',
    imports: [
      'base',
      'state',
      'consensus',
      'type peer',
      CONTRACT,
      'node/known',
      'node/operations',
      'node/replication',
      'type node/blobs',
    ],
    packages: [],
  },
  'src/cluster/node/sickness': {
    purpose: 'measures this node, and decides whether it is much slower than the others',
    imports: [
      'base',
      'type state',
      'type storage',
      'node/contract',
      'type node/known',
      'type node/replication',
    ],
    packages: [],
  },
  'src/cluster/node/engine': {
    purpose: 'combines the rooms above into one replica; the duties of a leader',
    imports: [
      'base',
      'state',
      'consensus',
      'storage',
      'type peer',
      'node/contract',
      'node/known',
      'node/replication',
      'node/snapshots',
      'node/blobs',
      'node/archive',
      'node/proposals',
      'node/serving',
      'node/members',
      'node/sickness',
    ],
    packages: ['node:*'],
  },
  'src/cluster/node/cluster': {
    purpose: 'forming a cluster, and recovering it',
    imports: [
      'base',
      'state',
      'consensus',
      'storage',
      'type peer',
      CONTRACT,
      'node/known',
      'node/replication',
      'node/engine',
    ],
    packages: ['node:*'],
  },
  'src/cluster/node/calls': {
    purpose: 'implements `NodeApi`',
    imports: [
      'base',
      'state',
      'node/contract',
      'type node/known',
      'node/operations',
      'type node/replication',
      'node/blobs',
      'node/proposals',
      'node/serving',
      'type node/engine',
      'node/cluster',
      'node/members',
    ],
    packages: ['node:*'],
  },
  'src/server/access': {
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
      'type node/operations/operation',
      'node/operations/table',
      'node/operations/schedule-sets',
      'node/contract/bulk',
      CONTRACT,
    ],
    packages: ['node:crypto'],
  },
  'src/server/access/credentials': {
    purpose: 'credentials from outside the cluster: the file of administrator tokens, and JWTs',
    imports: ['base', 'state/errors', 'state/access/names', 'type access/types'],
    packages: ['node:*', 'jose', 'https-proxy-agent'],
  },
  'src/server/health': {
    purpose:
      'the rules by which `status`, `doctor`, the dashboard and the probes judge a cluster; whether a node can restart',
    imports: ['base/text/phrases', CONTRACT],
    packages: [],
  },
  'src/server/api/common': {
    purpose:
      'what gRPC and HTTP share: checks of requests, conversions to protobuf, errors, and the calls that both offer',
    imports: API,
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/server/api/grpc': {
    purpose: 'gRPC: decode, check, call one method of `NodeApi`, encode',
    imports: [...API, 'api/common', 'health'],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf', 'ws'],
  },
  'src/server/api/gearman': {
    purpose: "Gearman's packets and text commands, answered through `NodeApi`",
    imports: [
      'base',
      'state/errors',
      'state/levels',
      'state/types',
      'api/common/paced-watcher',
      CONTRACT,
      ...SECURITY,
    ],
    packages: ['node:*'],
  },
  'src/server/dashboard-backend': {
    purpose: 'the server side of the dashboard: board, verdict, views, and the sessions of browsers',
    imports: [
      'base',
      'type state',
      'state/errors',
      'state/levels',
      'state/types',
      'state/access/names',
      'state/access/types',
      'state/jobs/error-signature',
      'state/jobs/evictions',
      'state/schedules/types',
      'state/settings/setting-bounds',
      'access/rights',
      'health',
      'type access',
      CONTRACT,
      'node/operations/step-values',
    ],
    packages: [],
  },
  'src/server/api/http': {
    purpose:
      'the HTTP port: routing, checks of browsers, files and WebSocket of the dashboard, metrics, probes',
    imports: [
      'base',
      'state/errors',
      'state/access/types',
      'api/http/v1',
      'type dashboard-backend',
      'health',
      'dashboard-backend/protocol',
      CONTRACT,
      ...SECURITY,
    ],
    packages: ['node:*', 'ws'],
  },
  'src/server/api/http/v1': {
    purpose: 'the plain HTTP API',
    imports: [...API, 'api/common', 'model', 'schedule-file/declaration', 'api/http/request-access'],
    packages: ['node:*'],
  },
  'src/dashboard': {
    purpose: 'the pages of the dashboard, which run in a browser',
    imports: [
      'base/text/command-line',
      'base/time/durations',
      'base/time/retries',
      'base/text/exact-signature',
      'dashboard-backend/protocol',
      'dashboard-backend/view-types',
      'dashboard-backend/group-types',
      'base/text/phrases',
    ],
    packages: ['preact', 'uplot'],
  },
  'src/server/config': {
    purpose: 'the table of all settings, and how a node reads them',
    imports: ['base', 'state/settings/setting-bounds', 'state/types'],
    packages: ['node:*', 'yaml'],
  },
  'src/server/metrics': {
    purpose: 'metrics and the logger',
    imports: ['base', 'state/types', 'type state/interface', 'type tls/types', 'type peer/options', CONTRACT],
    packages: ['node:*', 'pino', 'prom-client'],
  },
  'src/server/health/doctor': {
    purpose: 'the checks of `gearmesh doctor`: they turn facts about nodes and the cluster into findings',
    imports: [
      'proto',
      'base/text/phrases',
      'type base/transit/transit',
      'health',
      'state/levels',
      'state/jobs/evictions',
      'type metrics',
      'type peer',
      ...SECURITY,
    ],
    packages: [],
  },
  'src/server/process': {
    purpose: 'the server process: memory, file descriptors, listeners; it connects all rooms',
    imports: [
      'base',
      'config',
      'metrics',
      'storage',
      'tls',
      'peer',
      'node',
      'access',
      'access/credentials',
      'api/*',
      'dashboard-backend',
      'health',
      'health/doctor',
      'proto',
      'state/errors',
    ],
    packages: ['node:*'],
  },
  'src/shared/model': {
    purpose:
      'the values of the API as users see them: types, errors, definitions of jobs, conversions from and to protobuf, and JSON',
    imports: ['proto'],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/sdk/client': {
    purpose: 'the SDK for clients, `gearmesh/client`',
    // package.json lists these files of `base` for the package.
    imports: ['proto', 'model'],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf', '#ws'],
  },
  'src/sdk/worker': {
    purpose: 'the SDK for workers, `gearmesh/worker`',
    imports: [
      'proto',

      'client',
      'model',
    ],
    packages: ['node:*', '@grpc/grpc-js', '@bufbuild/protobuf'],
  },
  'src/sdk/opentelemetry': {
    purpose: 'middleware that traces submissions and handlers, `gearmesh/opentelemetry`',
    imports: ['client', 'model', 'worker'],
    packages: ['@opentelemetry/api'],
  },
  'src/sdk/testing': {
    purpose: 'tools for the tests of applications, `gearmesh/testing`',
    imports: ['proto', 'client', 'model', 'worker'],
    packages: ['node:*'],
  },
  'src/tools/agent/launcher': {
    purpose: 'the root process of `gearmesh agent`: reads its file, starts and kills commands',
    imports: ['base', 'config/option', 'config/file-text', 'client/connection/addresses', 'type worker/job'],
    packages: ['node:*', 'yaml'],
  },
  'src/tools/agent/process': {
    purpose:
      'the unprivileged process of `gearmesh agent`: session, payloads, results, programs, local Gearman port, status',
    imports: [
      'client',
      'model',
      'worker',
      'api/gearman/packets',
      'api/gearman/text',

      'base/time/durations',
      'base/exit-codes',
      'type base/wire/address',
      'metrics/metrics-port',
      'agent/launcher/messages',
      'agent/launcher/job-facts',
      'agent/launcher/log',
    ],
    packages: ['node:*', 'prom-client'],
  },
  'src/tools/agent/importers': {
    purpose:
      'converts crontabs and the files of supervisord into entries of the file of the agent, and into schedules',
    imports: ['base', 'type model/schedules/schedule-types', 'agent/launcher'],
    packages: ['node:*', 'yaml'],
  },
  'src/server/schedule-file': {
    purpose: 'reads the file that declares a set of schedules, for the command line and the HTTP API',
    imports: ['base', 'model/payload', 'model/schedules/schedule-types', 'config/file-text'],
    packages: ['yaml'],
  },
  'src/tools/outbox': {
    purpose: 'the table of the outbox in PostgreSQL, and the relay that moves its rows into the cluster',
    imports: ['type base/wire/address', 'metrics/metrics-port', 'client', 'model'],
    packages: ['node:*', 'pg', 'prom-client'],
  },
  'src/tools/backup': {
    purpose:
      'backups in a folder or in S3: their format, and how they are written, checked, pruned and restored',
    imports: [
      'base',
      'proto',
      'client',
      'model',
      'state',
      'consensus',
      'storage',
      'node/known/members',
      'node/cluster/offline-state',
      'node/cluster/recovered-disk',
      'node/cluster/salvage',
    ],
    packages: [
      'node:*',
      'aws4fetch',
      '@aws-sdk/credential-provider-http',
      '@aws-sdk/credential-provider-web-identity',
      '@aws-sdk/xml-builder',
    ],
  },
  'src/tools/cli': {
    purpose:
      'the command `gearmesh`; except for `server`, `dev`, `demo` and the data directories of `backup`, it is only a client',
    imports: [
      'base',
      'state/errors',
      'state/levels',
      'state/types',
      'state/jobs/error-signature',
      'state/access/audit-hash',
      'state/access/names',
      'state/access/types',
      'tls/identity',
      'tls/pem-file',
      'dashboard-backend/protocol',
      'health',
      'dashboard-backend/view-types',
      'dashboard-backend/waiting',
      'dashboard-backend/journal-text',
      'agent/launcher',
      'agent/process',
      'config',
      'schedule-file',
      'agent/importers',
      'outbox',
      'health/doctor',
      'proto',
      'backup',
      'client',
      'model',
      'worker',
      'process',
      'api/gearman',
    ],
    packages: ['node:*', 'commander', 'ws', '@peculiar/x509', 'reflect-metadata'],
  },
  cmd: {
    purpose: 'the entry point',
    imports: ['base/node-versions', 'cli', 'agent/launcher', 'agent/process'],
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
      'type node/known',
      'type node/operations',
      'node/operations/step-values',
    ],
    packages: ['node:*'],
  },
};
