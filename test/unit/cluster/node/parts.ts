import type { NodeStatus } from '../../../../src/cluster/node/known/status.js';
import { createCore, encodeEntry, encodeNodeUp, NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import type { Core } from '../../../../src/cluster/state/interface.js';
import type { Effects, JobView } from '../../../../src/cluster/state/types.js';
import { createBodyStore } from '../../../../src/cluster/storage/index.js';
import { jobSpec } from '../../../simulator/job-spec.js';
import { EPOCH_WALL_MS, World } from '../../../simulator/world.js';
import { createTestBuilder, type TestBuilder } from '../state/test-builder.js';

export { jobSpec };

/** A state machine to which tests apply entries one by one. */
export class Machine {
  readonly core: Core = createCore({ payloads: createBodyStore(), clusterName: 'test' });
  effects: Effects = NO_EFFECTS;
  index = 0;
  elapsedUs = 0;

  entry(batches: readonly Uint8Array[]): void {
    this.elapsedUs += 1_000;
    const wall = EPOCH_WALL_MS + this.elapsedUs / 1_000;
    this.core.apply(++this.index, encodeEntry(this.elapsedUs, wall, batches), this.effects);
  }

  /** Applies the start of a node. Returns the node's new incarnation. */
  nodeUp(name: string, nonce = 1): number {
    this.entry([encodeNodeUp({ name, nonce, grpc: '', http: '', version: '0' })]);
    return this.core.nodes().find((node) => node.name === name)!.incarnation;
  }

  batch(incarnation: number, number: number, encode: (builder: TestBuilder) => void): Uint8Array {
    const builder = createTestBuilder();
    encode(builder);
    return builder.finish(incarnation, number);
  }
}

/** A job with the fields that watchers read. */
export function job(fields: Partial<JobView> & { seq: number }): JobView {
  const none = new Uint8Array(0);
  return {
    state: 'queued',
    token: 0,
    attempt: 0,
    attempts: [],
    dataCount: 0,
    lastToken: 0,
    payload: none,
    payloadBlob: null,
    result: none,
    progress: { numerator: 0, denominator: 0, message: '' },
    ...fields,
  } as JobView;
}

export function status(fields: Partial<NodeStatus> = {}): NodeStatus {
  return {
    role: 'follower',
    term: 1,
    leader: 'n1',
    applied: 0,
    commit: 0,
    commitTerm: 0,
    commitMark: 0,
    commitTermFrom: 0,
    memoryShare: 0,
    lastIndex: 0,
    logBytes: 0,
    diskLow: false,
    draining: false,
    snapshot: 'none',
    attached: true,
    hashIndex: 0,
    hash: '',
    supports: 1,
    raiseInMs: null,
    starting: false,
    sickKind: '',
    sickness: '',
    overload: '',
    rejectsCalls: false,
    lags: false,
    partners: [],
    diskPendingMs: 0,
    stuckSlots: 0,
    erasedIndex: 0,
    erasedWall: 0,
    erasureObstacle: '',
    setAside: [],
    stuckSessions: [],
    ...fields,
  };
}

/** Lets virtual time pass. */
export async function pass(world: World, ms: number): Promise<void> {
  await world.run(world.now + ms, () => false);
}

export function newWorld(): World {
  return new World(1);
}

/** Returns the result of a promise, and fails after `ms` of virtual time. */
export async function settled<T>(world: World, work: Promise<T>, ms = 10_000): Promise<T> {
  let over = false;
  const end = (): void => {
    over = true;
  };
  work.then(end, end);
  if (!(await world.run(world.now + ms, () => over))) throw new Error('the promise is still pending');
  return work;
}
