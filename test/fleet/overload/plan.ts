import { SeededRandom } from '../../simulator/random.js';

export const EDGES = ['grpc', 'http', 'sdk', 'gearman'] as const;
/** `java`: plain gRPC clients, and workers of the Java library. No seed draws it, because it needs Maven. */
export type Edge = (typeof EDGES)[number] | 'java';

/** `burst`: four times the capacity. `quota`: a fifth of the CPU time. `restart`: all nodes are killed at once. */
export const TRIGGERS = ['burst', 'quota', 'rollout', 'restart'] as const;
export type Trigger = (typeof TRIGGERS)[number];

/** See `config` in program/main.go. */
export interface Shape {
  readonly edge: Edge | 'etcd' | 'rabbitmq';
  readonly clients: number;
  readonly newConnections: boolean;
  readonly sharedChannels: boolean;
  readonly deadlineMs: number;
  /** Number of submissions without an answer from which the clients skip further jobs. */
  readonly waitingMax: number;
}

/** With HTTP and Gearman, each waiting call has a connection. */
export function waitingMaxOf(edge: Shape['edge']): number {
  if (edge === 'http' || edge === 'gearman') return 2_000;
  return edge === 'sdk' || edge === 'rabbitmq' ? 30_000 : 6_000;
}

export interface Plan extends Shape {
  readonly trigger: Trigger;
}

/** Half of the plans have a burst. Any eight consecutive seeds cover each edge with a burst, and each trigger. */
export function drawPlan(seed: number, wanted?: Edge): Plan {
  const random = new SeededRandom(seed);
  const edge = wanted ?? EDGES[seed % EDGES.length]!;
  const clients = random.pick(edge === 'grpc' ? [1, 8, 1_000] : [1, 8]);
  return {
    edge,
    clients,
    newConnections: (edge === 'http' || edge === 'gearman') && random.chance(500),
    sharedChannels: edge === 'grpc' && clients < 1_000 && random.chance(400),
    deadlineMs: random.pick(edge === 'sdk' ? [10_000, 30_000] : [2_000, 10_000]),
    waitingMax: waitingMaxOf(edge),
    trigger: seed % 8 < 4 ? 'burst' : TRIGGERS[1 + (((seed % 4) + 4 * Math.floor(seed / 8)) % 3)]!,
  };
}

export function describe({
  edge,
  clients,
  newConnections,
  sharedChannels,
  deadlineMs,
  trigger,
}: Plan): string {
  const use = sharedChannels
    ? 'channels shared with workers'
    : `${newConnections ? 'new' : 'kept'} connections`;
  return `${trigger}; ${edge}; ${clients} clients; ${use}; deadline ${deadlineMs / 1_000} s`;
}
