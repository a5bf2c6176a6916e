import { ClusterFormation } from '../../../../src/cluster/node/cluster/formation.js';
import type { FormationPromise } from '../../../../src/cluster/node/cluster/promise.js';
import type { Formation } from '../../../../src/cluster/node/known/members.js';
import type { PeerRequests } from '../../../../src/cluster/node/replication/peer-requests.js';
import type { Hello } from '../../../../src/cluster/peer/types.js';
import type { LogEvent } from '../../../../src/shared/base/log-events.js';
import type { SimClock, World } from '../../../simulator/world.js';
import { logTo } from '../../../support/log.js';

const NO_ANSWER_MS = 500;

/**
 * The disk of a founder, that is, of a node that takes part in forming a new cluster. The disk outlives the processes that use
 * it.
 */
export class FounderDisk {
  readonly name: string;
  readonly id: string;
  promised: FormationPromise | null = null;
  joined: Formation | null = null;
  /** Folder with the former data, if it was set aside. */
  aside: string | null = null;
  lost = false;

  constructor(name: string, number: number) {
    this.name = name;
    this.id = `${name.slice(1)}${number}`.padEnd(32, 'ab');
  }
}

/** A process on a disk. */
export class Founder {
  readonly disk: FounderDisk;
  readonly clock: SimClock;
  formation: ClusterFormation | null = null;
  alive = true;

  constructor(disk: FounderDisk, clock: SimClock) {
    this.disk = disk;
    this.clock = clock;
  }
}

/**
 * Founders in virtual time. Requests, answers and writes take time, and each is a step before which a test can inject a fault.
 * Requests of a killed process still arrive. Two processes may run under one name: `route` has the one that others reach.
 */
export class FormationFixture {
  readonly world: World;
  readonly names: readonly string[];
  readonly disks: FounderDisk[] = [];
  readonly log: { name: string; event: LogEvent }[] = [];
  readonly route = new Map<string, Founder>();
  steps = 0;
  /** Called before each step, with its number. */
  onStep: (step: number) => void = () => {};
  delayMs: () => number = () => 1;
  /** Returns true if a request or an answer is to be lost. */
  loses: () => boolean = () => false;

  constructor(world: World, names: readonly string[]) {
    this.world = world;
    this.names = names;
  }

  start(name: string, disk = this.newDisk(name)): Founder {
    const process = new Founder(disk, this.world.clock(0));
    this.route.set(name, process);
    if (disk.joined !== null) return process;
    const formation = new ClusterFormation({
      name,
      clusterName: 'c',
      peers: this.names.map((one) => ({ name: one, host: one, port: 7731 })),
      settings: {},
      supports: 2,
      memory: {
        diskId: disk.id,
        aside: disk.aside,
        promised: async () => disk.promised,
        promise: (formation) =>
          this.#write(process, () => {
            disk.promised = { formation, adopted: false };
          }),
        join: (promised) =>
          this.#write(process, () => {
            disk.promised = promised;
            disk.joined = promised.formation;
          }),
      },
      clock: process.clock,
      random: this.world.random,
      log: logTo(({ event }) => void (process.alive && this.log.push({ name, event }))),
      requests: {
        request: (to: string, topic: string, body: unknown) =>
          Promise.race([this.#ask(to, topic, body), this.#silence()]),
      } as unknown as PeerRequests,
      hello: (peer) => this.#hello(peer),
      ownPeerAddress: `${name}:7731`,
    });
    process.formation = formation;
    void formation.run().catch(() => {});
    return process;
  }

  kill(process: Founder): void {
    process.alive = false;
    process.clock.kill();
    if (this.route.get(process.disk.name) === process) this.route.delete(process.disk.name);
  }

  /** Kills the process, discards its disk and starts it with an empty one. */
  wipe(name: string): Founder {
    const process = this.route.get(name);
    if (process !== undefined) {
      this.kill(process);
      process.disk.lost = true;
    }
    return this.start(name);
  }

  newDisk(name: string): FounderDisk {
    const disk = new FounderDisk(name, this.disks.length);
    this.disks.push(disk);
    return disk;
  }

  /** Ids of the clusters that a majority of their members has joined. Each of them could have accepted jobs. */
  quorums(): string[] {
    const joined = new Map<string, { formation: Formation; disks: Set<string> }>();
    for (const disk of this.disks) {
      if (disk.joined === null) continue;
      const one = joined.get(disk.joined.clusterId) ?? { formation: disk.joined, disks: new Set() };
      one.disks.add(disk.id);
      joined.set(disk.joined.clusterId, one);
    }
    return [...joined.values()]
      .filter(({ formation, disks }) => disks.size * 2 > formation.members.length)
      .map(({ formation }) => formation.clusterId);
  }

  /** For each node name: the id of the cluster that its current process has joined, if any. */
  clusters(): (string | undefined)[] {
    return this.names.map((name) => this.route.get(name)?.disk.joined?.clusterId);
  }

  #hello(name: string): Hello | null {
    const process = this.route.get(name);
    if (process === undefined) return null;
    const clusterId = process.disk.joined?.clusterId ?? null;
    const address = `${name}:7731`;
    return {
      ...{ protocol: 1, featureLevel: 1, name, diskId: process.disk.id, clusterId, clusterName: 'c' },
      ...{ configuration: 0, grpc: '', http: '', peer: address, version: '0' },
    };
  }

  async #ask(to: string, topic: string, body: unknown): Promise<unknown> {
    await this.#step();
    const there = this.route.get(to);
    if (there === undefined || this.loses()) return this.#silence();
    const answer =
      topic === 'supports'
        ? 2
        : topic === 'form.decided'
          ? (there.disk.joined?.clusterId ?? null)
          : await (there.formation?.answer(topic, body) ?? Promise.reject(new Error('already belongs')));
    await this.#step();
    if (this.loses()) return this.#silence();
    return answer;
  }

  async #silence(): Promise<never> {
    await this.world.sleep(NO_ANSWER_MS);
    throw new Error('no answer');
  }

  async #write(process: Founder, write: () => void): Promise<void> {
    await this.#step();
    if (!process.alive) return new Promise(() => {});
    write();
  }

  async #step(): Promise<void> {
    await this.world.sleep(this.delayMs());
    this.onStep(this.steps++);
  }
}
