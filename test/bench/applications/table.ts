import { PIPELINED, type Shape } from '../peers/shape.js';

const KiB = 1024;
const SINGLE: Shape = { connections: 64, inFlight: 1, payloadBytes: KiB };
const MEDIUM: Shape = { connections: 8, inFlight: 8, payloadBytes: 16 * KiB };
const PLAIN: Shape = { ...SINGLE, payloadBytes: PIPELINED.payloadBytes };
const large = (kib: number): Shape => ({ connections: 8, inFlight: 4, payloadBytes: kib * KiB });

/** The other systems that sync each job on a majority of three nodes. */
export const REPLICATED: readonly string[] = ['nats-always', 'rabbitmq'];

export interface Application {
  readonly workload: string;
  /** A shape with a driver of its own is only for Gearmesh. */
  readonly shape: Shape;
  readonly hasWorkers: boolean;
  readonly hasSlowSyncs?: boolean;
  /** Those of `VARIANTS` on which the load also runs. */
  readonly variants?: readonly string[];
  /** Goal: the smallest ratio to the rate of each system with synced replicas. */
  readonly least?: number;
}

/** The loads that applications make, in the order in which they run. */
export const APPLICATIONS: readonly Application[] = [
  { workload: 'W28c', shape: SINGLE, hasWorkers: true, variants: ['grpc', 'tls'], least: 1.5 },
  { workload: 'W28a', shape: SINGLE, hasWorkers: false, variants: ['grpc', 'tls'], least: 1.5 },
  { workload: 'W29c', shape: MEDIUM, hasWorkers: true, least: 1.25 },
  { workload: 'W29a', shape: MEDIUM, hasWorkers: false, least: 1.25 },
  { workload: 'W30', shape: SINGLE, hasWorkers: false, hasSlowSyncs: true, least: 1.25 },
  { workload: 'W31g', shape: { ...PLAIN, driver: 'stub' }, hasWorkers: false },
  { workload: 'W31h', shape: { ...PLAIN, driver: 'http' }, hasWorkers: false },
  { workload: 'W32s', shape: large(64), hasWorkers: true, least: 1.25 },
  { workload: 'W32a', shape: large(250), hasWorkers: true, least: 1.25 },
  { workload: 'W32c', shape: large(500), hasWorkers: true, least: 1.25 },
  {
    workload: 'W32d',
    shape: { connections: 4, inFlight: 2, payloadBytes: 2_048 * KiB },
    hasWorkers: true,
    least: 0.8,
  },
];
