import { isIPv6 } from 'node:net';
import type { Settings } from '../../cluster/state/types.js';
import { type Address, parseAddress, showAddress } from '../../shared/base/wire/address.js';
import { checkExposure, LISTENERS } from './exposure.js';
import type { SourceKind, Sources } from './load.js';
import { ConfigError, loadValues } from './load.js';
import type { PeerEntry } from './option.js';
import { isName } from './option.js';
import type { OptionKey, Values } from './options.js';
import { OPTION_OF_SETTING, OPTIONS } from './options.js';

/** Complete, validated configuration of a node. */
export interface ServerConfig {
  readonly id: string;
  /** Values of all options, by key: as given, or the default. */
  readonly values: Values;
  /** Source of each value. */
  readonly origins: Readonly<Record<OptionKey, SourceKind>>;
  /** Names and peer addresses of the nodes that form the cluster. They include this one, unless it joins later. */
  readonly peers: readonly PeerEntry[];
  /** Addresses at which clients and other nodes reach this node. */
  readonly advertise: { readonly grpc: Address; readonly peer: Address; readonly http: Address };
  /** Values of the replicated settings for a cluster that forms. */
  readonly settings: Settings;
  /** The part of `settings` that was given by a flag, an environment variable or the file. */
  readonly givenSettings: Partial<Settings>;
  /** Problems that do not prevent the start; they are logged. */
  readonly warnings: readonly string[];
}

/** Loads and validates the configuration. `hostname`: host name of this machine. Throws `ConfigError` with all problems. */
export function loadServerConfig(sources: Sources, hostname: string): ServerConfig {
  const { values: loaded, origins, warnings } = loadValues(OPTIONS, sources);
  const values = inFamilyOfPod(loaded);
  const problems: string[] = [];

  const id = nodeId(values, origins.id !== 'default', hostname, problems);
  const listed = peerList(values, problems);
  const own = listed.find((p) => p.name === id) ?? ownInTemplate(values, id);
  if (values.join && listed.length === 0) {
    problems.push('join: set peers or peers-template too, with at least one member of the cluster');
  } else if (!values.join && listed.length > 0 && !listed.some((p) => p.name === id)) {
    problems.push(
      `id = ${JSON.stringify(id)}: expected one of the names in the list of peers (${listed.map((p) => p.name).join(', ')}), or --join`,
    );
  }
  checkExposure(values, problems);
  checkTimes(values, problems);
  const advertise = advertised(values, own ?? null, problems);
  if (problems.length > 0) throw new ConfigError(problems);

  const peers = listed.length > 0 ? listed : [{ name: id, ...advertise.peer }];
  const settings = settingsOf(values);
  const given = Object.entries(settings).filter(
    ([key]) => origins[OPTION_OF_SETTING[key as keyof Settings]] !== 'default',
  );
  const givenSettings = Object.fromEntries(given);
  return { id, values, origins, peers, advertise, settings, givenSettings, warnings };
}

/** The manifests cannot simply name [::]: a kernel without IPv6 rejects it, and it would open further addresses of a dual-stack pod. */
function inFamilyOfPod(values: Values): Values {
  if (!isIPv6(values['pod-ip'])) return values;
  const wildcards = LISTENERS.filter((key) => values[key]?.host === '0.0.0.0');
  return { ...values, ...Object.fromEntries(wildcards.map((key) => [key, { ...values[key], host: '::' }])) };
}

function nodeId(values: Values, given: boolean, hostname: string, problems: string[]): string {
  if (!values['id-from-hostname']) return values.id;
  const id = hostname.split('.')[0] ?? '';
  if (given) {
    problems.push('id and id-from-hostname: set only one of them, both define the name of the node');
  } else if (!isName(id)) {
    problems.push(
      `id-from-hostname: the host name ${JSON.stringify(hostname)} is not a valid node name: set the name with --id`,
    );
  }
  return id;
}

function peerList(values: Values, problems: string[]): readonly PeerEntry[] {
  const template = values['peers-template'];
  const replicas = values.replicas;
  if (template === '') {
    if (replicas > 0) {
      problems.push(`replicas = ${replicas}: valid only together with peers-template`);
    }
    return values.peers;
  }
  if (values.peers.length > 0) {
    problems.push('peers and peers-template: set only one of them, both list the nodes');
    return values.peers;
  }
  if (replicas < 1) {
    problems.push('peers-template: set replicas too, the number of nodes');
    return [];
  }
  const list: PeerEntry[] = [];
  for (let i = 0; i < replicas; i++) {
    const peer = fromTemplate(template, i);
    if (peer === undefined || list.some((p) => p.name === peer.name)) {
      problems.push(
        `peers-template = ${JSON.stringify(template)}: expected ${OPTIONS['peers-template'].expected}, and host names that differ before the first dot`,
      );
      return [];
    }
    list.push(peer);
  }
  return list;
}

function fromTemplate(template: string, i: number): PeerEntry | undefined {
  const found = parseAddress(template.replaceAll('{i}', String(i)));
  const name = found?.host.split('.')[0] ?? '';
  return found !== undefined && isName(name) ? { name, ...found } : undefined;
}

/** The address of a node whose number is beyond `replicas`. */
function ownInTemplate(values: Values, id: string): PeerEntry | undefined {
  const peers = (id.match(/\d+/g) ?? []).map((digits) =>
    fromTemplate(values['peers-template'], Number(digits)),
  );
  return peers.find((peer) => peer?.name === id);
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]+$/.test(host);
}

function checkTimes(values: Values, problems: string[]): void {
  if (values['heartbeat-ms'] * 4 > values['election-timeout-ms']) {
    problems.push(
      `heartbeat-ms = ${values['heartbeat-ms']}: expected at most a quarter of election-timeout-ms (${values['election-timeout-ms']})`,
    );
  }
  if (values['jobs.dedupe-window-min-ms'] > values['jobs.dedupe-window-ms']) {
    problems.push(
      `jobs.dedupe-window-min-ms = ${values['jobs.dedupe-window-min-ms']}: expected at most jobs.dedupe-window-ms (${values['jobs.dedupe-window-ms']})`,
    );
  }
  if (values['retry.initial-backoff-ms'] > values['retry.max-backoff-ms']) {
    problems.push(
      `retry.initial-backoff-ms = ${values['retry.initial-backoff-ms']}: expected at most retry.max-backoff-ms (${values['retry.max-backoff-ms']})`,
    );
  }
}

function advertised(values: Values, own: PeerEntry | null, problems: string[]): ServerConfig['advertise'] {
  const peer = values['advertise-peer'] ?? own ?? values['listen-peer'];
  const advertisedAddress = (which: 'grpc' | 'http'): Address => {
    const given = values[`advertise-${which}`];
    if (given !== null) return given;
    const listen = values[`listen-${which}`];
    // A wildcard address cannot be connected to: use the host at which the peers reach this node.
    return isWildcard(listen.host) ? { host: peer.host, port: listen.port } : listen;
  };
  const result = {
    peer: { host: peer.host, port: peer.port },
    grpc: advertisedAddress('grpc'),
    http: advertisedAddress('http'),
  };
  for (const [which, address] of Object.entries(result)) {
    if (!isWildcard(address.host)) continue;
    problems.push(
      `advertise-${which} = "${showAddress(address)}": expected an address that clients and other nodes can connect to; set --advertise-${which}, or list this node in --peers`,
    );
  }
  return result;
}

function settingsOf(values: Values): Settings {
  const settings: Record<string, number> = {};
  for (const [setting, key] of Object.entries(OPTION_OF_SETTING)) settings[setting] = values[key];
  return settings as unknown as Settings;
}
