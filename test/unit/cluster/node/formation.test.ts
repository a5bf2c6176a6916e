import { beforeEach, describe, expect, it } from 'vitest';
import { checkHello } from '../../../../src/cluster/node/cluster/check-hello.js';
import { ClusterFormation } from '../../../../src/cluster/node/cluster/formation.js';
import type { FormationPromise } from '../../../../src/cluster/node/cluster/promise.js';
import type { Formation } from '../../../../src/cluster/node/known/members.js';
import type { Hello, PeerAddress } from '../../../../src/cluster/peer/types.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import type { World } from '../../../simulator/world.js';
import { newWorld, pass } from './parts.js';

const NAMES = ['n1', 'n2', 'n3'];
const PEERS: PeerAddress[] = NAMES.map((name) => ({ name, host: name, port: 7731 }));

/** Id of a node's disk. */
function diskOf(name: string, number = 0): string {
  return `${name.slice(1)}${number}`.padEnd(32, 'ab');
}

function hello(name: string, clusterId: string | null, diskId = diskOf(name)): Hello {
  return {
    protocol: 1,
    featureLevel: 1,
    configuration: 0,
    name,
    diskId,
    clusterId,
    clusterName: 'c',
    grpc: '',
    http: '',
    peer: `${name}:7731`,
    version: '0',
  };
}

class Disk {
  promised: FormationPromise | null = null;
  cluster: Formation | null = null;
}

describe('an empty disk', () => {
  let world: World;
  let disks: Map<string, Disk>;
  let formations: Map<string, ClusterFormation>;
  let up: Set<string>;
  /** Requests that do not reach a node, as `topic>name`. */
  let lost: Set<string>;

  beforeEach(() => {
    world = newWorld();
    disks = new Map(NAMES.map((name) => [name, new Disk()]));
    formations = new Map();
    up = new Set();
    lost = new Set();
  });

  function start(name: string, clusterName = 'c'): Promise<Formation | null> {
    const disk = disks.get(name)!;
    up.add(name);
    const formation = new ClusterFormation({
      name,
      clusterName,
      peers: PEERS,
      settings: {},
      supports: 2,
      memory: {
        diskId: diskOf(name),
        aside: null,
        promised: async () => disk.promised,
        promise: async (formation) => {
          disk.promised = { formation, adopted: false };
        },
        join: async (promised) => {
          disk.promised = promised;
          disk.cluster = promised.formation;
        },
      },
      clock: world.clock(0),
      random: world.random,
      log: SILENT_LOG,
      requests: {
        request: async (to: string, topic: string, body: unknown) => {
          if (!up.has(to) || lost.has(`${topic}>${to}`)) throw new Error('no answer');
          if (topic === 'supports') return 2;
          if (topic === 'form.decided') return disks.get(to)!.cluster?.clusterId ?? null;
          return formations.get(to)!.answer(topic, body);
        },
      } as never,
      hello: (peer) => (up.has(peer) ? hello(peer, disks.get(peer)!.cluster?.clusterId ?? null) : null),
      ownPeerAddress: `${name}:7731`,
    });
    formations.set(name, formation);
    return formation.run();
  }

  function clusters(): (string | undefined)[] {
    return NAMES.map((name) => disks.get(name)!.cluster?.clusterId);
  }

  it('rule: formation - all listed peers agree on cluster id and on the disk id of each name', async () => {
    for (const name of NAMES) void start(name);
    await pass(world, 1_000);
    expect(new Set(clusters()).size).toBe(1);
    expect(disks.get('n3')!.cluster!.members.map((member) => member.diskId)).toEqual(
      NAMES.map((name) => diskOf(name)),
    );
  });

  it('rule: formation - a new cluster waits while a listed peer cannot be reached', async () => {
    void start('n1');
    void start('n2');
    await pass(world, 5_000);
    expect(clusters()).toEqual([undefined, undefined, undefined]);
  });

  it('rule: formation - two wiped nodes form nothing while a third belongs to a cluster', async () => {
    disks.get('n3')!.cluster = {
      clusterId: 'old',
      clusterName: 'c',
      members: [],
      settings: {},
      level: 1,
      attempt: 1,
    };
    up.add('n3');
    void start('n1');
    void start('n2');
    await pass(world, 5_000);
    expect(clusters()).toEqual([undefined, undefined, 'old']);
  });

  it('rule: formation - no cluster forms while one node has not stored the promise', async () => {
    lost.add('form.prepare>n3');
    for (const name of NAMES) void start(name);
    await pass(world, 1_000);
    expect(clusters()).toEqual([undefined, undefined, undefined]);
    lost.clear();
    await pass(world, 1_000);
    expect(new Set(clusters()).size).toBe(1);
    expect(clusters()[0]).toBeDefined();
  });

  it('asks the members for the result if it missed the commit of the formation', async () => {
    lost.add('form.commit>n3');
    for (const name of NAMES) void start(name);
    await pass(world, 2_000);
    expect(clusters()[2]).toBe(clusters()[0]);
    expect(clusters()[2]).toBeDefined();
  });

  it('rejects a formation that does not contain it, but can be added to a cluster', async () => {
    void start('n2');
    const members = [{ name: 'n2', diskId: diskOf('n2', 9), raftId: 5, peer: 'n2:7731' }];
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 1,
    };
    await expect(formations.get('n2')!.answer('form.prepare', formation)).rejects.toThrow(
      'does not contain this disk',
    );
    await expect(
      formations.get('n2')!.answer('adopt', { ...formation, clusterName: 'other' }),
    ).rejects.toThrow('configured for the cluster c');
    await formations.get('n2')!.answer('adopt', formation);
    expect(clusters()[1]).toBe('x');
    expect(disks.get('n2')!.promised!.adopted).toBe(true);
  });

  it('rejects a formation with another list of peers', async () => {
    void start('n2');
    const members = ['n1', 'n2'].map((name) => ({ name, diskId: diskOf(name), raftId: 5, peer: name }));
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 1,
    };
    await expect(formations.get('n2')!.answer('form.prepare', formation)).rejects.toThrow(
      'the lists of peers differ: the founder has n1, n2, this node has n1, n2, n3',
    );
  });

  it('promises to join a later attempt of the same founder, and then rejects an earlier attempt that arrives late', async () => {
    void start('n2');
    const n2 = formations.get('n2')!;
    const members = NAMES.map((name) => ({ name, diskId: diskOf(name), raftId: 5, peer: name }));
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 1,
    };
    await n2.answer('form.prepare', formation);
    await n2.answer('form.prepare', { ...formation, clusterId: 'y', attempt: 2 });
    await expect(n2.answer('form.prepare', formation)).rejects.toThrow('has promised to join cluster y');
    const other = [{ ...members[0]!, diskId: diskOf('n1', 1) }, ...members.slice(1)];
    await expect(
      n2.answer('form.prepare', { ...formation, clusterId: 'z', attempt: 3, members: other }),
    ).rejects.toThrow('has promised to join cluster y');
  });

  it('joins the formation exactly as promised, even if the commit has other settings or members', async () => {
    void start('n2');
    const members = NAMES.map((name) => ({ name, diskId: diskOf(name), raftId: 5, peer: name }));
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 1,
    };
    const n2 = formations.get('n2')!;
    await expect(n2.answer('form.commit', formation)).rejects.toThrow('has not promised');
    await n2.answer('form.prepare', formation);
    await expect(n2.answer('form.commit', { ...formation, clusterId: 'y' })).rejects.toThrow(
      'has not promised',
    );
    await n2.answer('form.commit', { ...formation, settings: { jobsMax: 7 }, members: members.slice(1) });
    expect(disks.get('n2')!.cluster).toEqual(formation);
    expect(disks.get('n2')!.promised!.adopted).toBe(false);
  });

  it('that was being added to a cluster before a crash joins that cluster after the restart', async () => {
    const members = NAMES.map((name) => ({ name, diskId: diskOf(name, 9), raftId: 5, peer: name }));
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 0,
    };
    disks.get('n2')!.promised = { formation, adopted: true };
    void start('n2');
    await pass(world, 1_000);
    expect(clusters()[1]).toBeUndefined();
    await expect(
      formations.get('n2')!.answer('form.prepare', {
        ...formation,
        clusterId: 'y',
        members: NAMES.map((name) => ({ name, diskId: diskOf(name), raftId: 5, peer: name })),
      }),
    ).rejects.toThrow('has promised to join cluster x');
    disks.get('n1')!.cluster = formation;
    up.add('n1');
    await pass(world, 1_000);
    expect(clusters()[1]).toBe('x');
    expect(disks.get('n2')!.promised!.adopted).toBe(true);
  });

  it('stops its node if a write fails', async () => {
    const run = start('n2');
    const ended = expect(run).rejects.toThrow('no space');
    const members = NAMES.map((name) => ({ name, diskId: diskOf(name), raftId: 5, peer: name }));
    Object.defineProperty(disks.get('n2')!, 'promised', {
      get: () => null,
      set: () => {
        throw new Error('no space');
      },
    });
    const formation: Formation = {
      clusterId: 'x',
      clusterName: 'c',
      members,
      settings: {},
      level: 1,
      attempt: 1,
    };
    await expect(formations.get('n2')!.answer('form.prepare', formation)).rejects.toThrow('no space');
    await ended;
  });

  it('can be stopped while it waits', async () => {
    const run = start('n1');
    formations.get('n1')!.stop();
    expect(await run).toBeNull();
  });
});

describe('a hello message', () => {
  const members = [{ name: 'n2', diskId: diskOf('n2'), raftId: 2, peer: 'n2:7731' }];
  const own = { name: 'n1', clusterName: 'c', clusterId: 'id', members, configuration: 7 };

  it('is accepted from members and from empty disks', () => {
    expect(checkHello(own, hello('n2', 'id'))).toBeNull();
    expect(checkHello(own, hello('n2', null, diskOf('n2', 1)))).toBeNull();
  });

  it('is refused by a node that does not support the feature level', () => {
    expect(checkHello(own, { ...hello('n2', 'id'), featureLevel: SUPPORTED_LEVEL + 1 })).toBe(
      `n1 supports feature levels up to ${SUPPORTED_LEVEL}, not ${SUPPORTED_LEVEL + 1}: update n1`,
    );
    expect(checkHello(own, { ...hello('n2', 'id'), featureLevel: 0 })).toBeNull();
  });

  it('is accepted from an unknown disk if the sender knows a newer membership', () => {
    const theirs = { ...hello('n2', 'id', diskOf('n2', 1)), configuration: 8 };
    expect(checkHello(own, theirs)).toBeNull();
    expect(checkHello(own, { ...theirs, clusterId: 'other' })).toContain('cluster id');
  });

  it('is refused with an invalid disk id', () => {
    expect(checkHello(own, hello('n2', 'id', 'disk'))).toContain('disk id "disk"');
  });

  it('is refused from another cluster, a node that is not a member, or a replaced disk', () => {
    expect(checkHello(own, { ...hello('n2', null), clusterName: 'x' })).toContain('cluster name');
    expect(checkHello(own, hello('n2', 'other'))).toContain('cluster id');
    for (const cluster of [null, 'id']) {
      expect(checkHello(own, hello('n9', cluster))).toBe('node n9 is not a member of the cluster');
    }
    expect(checkHello({ ...own, members: null }, hello('n9', null))).toBeNull();
    for (const configuration of [0, 6, 7]) {
      const theirs = { ...hello('n2', 'id', diskOf('n2', 1)), configuration };
      expect(checkHello(own, theirs)).toContain('replaced');
    }
  });
});
