import { SeededRandom } from '../simulator/random.js';

/** Kinds of workers: two SDKs, plain calls of gRPC and HTTP, and Gearman. Each has a function of its name. */
export const KINDS = ['go', 'typescript', 'grpc', 'http', 'gearman'] as const;
export type Kind = (typeof KINDS)[number];

export const PLANNED_EVENTS = ['rollout', 'simultaneous stops', 'half of the workers replaced'] as const;
export const EVENTS = [...PLANNED_EVENTS, 'leader kill', 'pause'] as const;
export type FleetEvent = (typeof EVENTS)[number];

export interface Plan {
  readonly workers: Readonly<Record<Kind, number>>;
  /** How the workers find the nodes. With `same order`, all plain workers begin at the first node of their list. */
  readonly route: 'list' | 'same order' | 'one address';
  /** Share of the workers that run a job. */
  readonly busyShare: number;
  readonly events: readonly FleetEvent[];
}

export function byKind(make: (kind: Kind, index: number) => number): Record<Kind, number> {
  return Object.fromEntries(KINDS.map((kind, i) => [kind, make(kind, i)])) as Record<Kind, number>;
}

export function only(wanted: Kind, count: number): Record<Kind, number> {
  return byKind((kind) => (kind === wanted ? count : 0));
}

/** All TypeScript workers of a test share two processes, whose own load would otherwise decide the result. */
const TYPESCRIPT_SHARE_MAX = 0.15;

/**
 * Draws a fleet and its events. Faults appear when many workers of one kind act at once, so most fleets have a main kind. Any six
 * consecutive seeds cover each main kind, event and route.
 */
export function drawPlan(seed: number, size: number): Plan {
  const random = new SeededRandom(seed);
  const mainKind = (['go', 'http', 'grpc', 'gearman', null] as const)[seed % 5];
  const weights = KINDS.map((kind) => random.between(1, 3) * (kind === mainKind ? 15 : 1));
  const total = weights.reduce((sum, weight) => sum + weight);
  const workers = byKind((_, i) => Math.max(2, Math.floor((size * weights[i]!) / total)));
  workers.typescript = Math.min(workers.typescript, Math.ceil(size * TYPESCRIPT_SHARE_MAX));
  workers[mainKind ?? 'go'] += size - Object.values(workers).reduce((sum, count) => sum + count);

  const stops = EVENTS[seed % 2]!;
  const other = EVENTS[2 + (seed % 3)]!;
  return {
    workers,
    route: (['list', 'same order', 'one address'] as const)[Math.floor(seed / 2) % 3]!,
    busyShare: random.between(0.1, 0.5),
    events: random.chance(500) ? [stops, other] : [other, stops],
  };
}
