import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { SeededRandom } from '../../simulator/random.js';
import { freePorts } from '../../support/ports.js';
import type { NodeAddresses } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import { Conditions, type Network } from './conditions.js';
import { addressIn, NODE_NET, namespaceOf, Packets, PROXY_NET, SOURCE_NET } from './packets.js';
import { PeerProxies } from './proxy.js';

/** Module that nodes must import first, so that they connect from the address of `NodeNetwork.dialFrom`. */
export const PRELOAD = pathToFileURL(join(ROOT, 'test/chaos/preload.mjs')).href;
/** Ports of a node in `packetNetwork`. All nodes use the same ports, because each node has its own address. */
const PORTS = { grpc: 7_730, peer: 7_731, http: 7_732, gearman: 4_730 };
/** Address prefix in `proxyNetwork`. Each node connects from its own loopback address, so that proxies can identify it. */
const LOOPBACK = '127.99.0';

/** A network for the nodes, and the settings with which they use it. */
export interface NodeNetwork {
  readonly network: Network;
  /** Addresses of each node, in the order of the names. */
  readonly addresses: readonly NodeAddresses[];
  /** Returns the prefix for the node's command line that runs the node in its network namespace; empty without namespaces. */
  readonly wrap: (name: string) => readonly string[];
  /** Local address for the node's connections; '' if none has to be set. */
  readonly dialFrom: (name: string) => string;
  /** Flags for every node of a cluster without TLS. */
  readonly plainFlags: readonly string[];
}

/** Creates a network namespace for each node, in which a filter drops packets. Proxies add delays. */
export async function packetNetwork(names: readonly string[], random: SeededRandom): Promise<NodeNetwork> {
  const conditions = new Conditions();
  const packets = new Packets(names, conditions);
  packets.build();
  const proxies = new PeerProxies({
    conditions,
    random,
    nameOf: (address) => names.find((name) => addressIn(NODE_NET, name) === address) ?? null,
    sourceOf: (name) => addressIn(SOURCE_NET, name),
    losesByItself: false,
  });
  const addresses: NodeAddresses[] = [];
  for (const name of names) {
    const host = addressIn(NODE_NET, name);
    const proxyAddress = addressIn(PROXY_NET, name);
    await proxies.open({ name, host: proxyAddress, port: PORTS.peer, target: { host, port: PORTS.peer } });
    const at = (port: number): string => `${host}:${port}`;
    addresses.push({
      grpc: at(PORTS.grpc),
      peer: at(PORTS.peer),
      http: at(PORTS.http),
      gearman: at(PORTS.gearman),
      advertisedPeer: `${proxyAddress}:${PORTS.peer}`,
    });
  }
  return {
    network: {
      name: 'network namespaces, packets dropped by nftables, delayed by proxies',
      conditions,
      held: async () => {
        const dropped = await packets.dropped();
        if (packets.failure !== null) throw packets.failure;
        return dropped;
      },
      delayed: () => proxies.counts.delayed,
      close: () => proxies.close(),
    },
    addresses,
    wrap: (name) => ['nsenter', `--net=/run/netns/${namespaceOf(name)}`],
    dialFrom: () => '',
    plainFlags: ['--insecure'],
  };
}

/** Creates a network of TCP proxies on loopback, for machines without the permission to filter packets. */
export async function proxyNetwork(names: readonly string[], random: SeededRandom): Promise<NodeNetwork> {
  const conditions = new Conditions();
  const sourceOf = (name: string): string => addressIn(LOOPBACK, name);
  const proxies = new PeerProxies({
    conditions,
    random,
    nameOf: (address) => names.find((name) => sourceOf(name) === address) ?? null,
    sourceOf: () => '127.0.0.1',
    losesByItself: true,
  });
  const ports = await freePorts(names.length * 5);
  const addresses: NodeAddresses[] = [];
  for (const [i, name] of names.entries()) {
    const own = ports.slice(i * 5, i * 5 + 5).map((port) => `127.0.0.1:${port}`) as [
      string,
      string,
      string,
      string,
      string,
    ];
    const [grpc, peer, http, gearman, advertisedPeer] = own;
    const target = { host: '127.0.0.1', port: ports[i * 5 + 1]! };
    await proxies.open({ name, host: '127.0.0.1', port: ports[i * 5 + 4]!, target });
    addresses.push({ grpc, peer, http, gearman, advertisedPeer });
  }
  return {
    network: {
      name: 'TCP proxies on loopback',
      conditions,
      held: () => Promise.resolve(proxies.counts.held),
      delayed: () => proxies.counts.delayed,
      close: () => proxies.close(),
    },
    addresses,
    wrap: () => [],
    dialFrom: sourceOf,
    plainFlags: [],
  };
}
