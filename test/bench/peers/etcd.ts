/** etcd is no job server. Its `Put` is the same kind of call as `SubmitJob`: unary gRPC, answered after a commit of Raft. */
import { request } from 'node:http';
import { request as secureRequest } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { TestCertificates } from '../../support/certificates.js';
import { freePorts } from '../../support/ports.js';
import { type Places, used } from '../places.js';
import { Loads } from './loads.js';
import type { Peer } from './peer.js';
import { dataFolder, missing, program, versionOf } from './programs.js';
import { Server } from './server.js';

const NAMES = ['e1', 'e2', 'e3'] as const;
/** The range of all keys, in the JSON of etcd's gateway. */
const ALL = { key: 'AA==', range_end: 'AA==' };

interface Answer {
  readonly header: { readonly member_id: string; readonly revision: string };
  readonly leader?: string;
  readonly count?: string;
}

/** `ca`: the certificate of the authority, if the server uses TLS. */
function ask(address: string, ca: string | undefined, path: string, body: object): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const url = `${ca ? 'https' : 'http'}://${address}/v3/${path}`;
    (ca ? secureRequest : request)(url, { method: 'POST', ca }, (answer) => {
      if (answer.statusCode === 200) resolve(json(answer) as Promise<Answer>);
      else reject(new Error(`${url} returned ${answer.resume().statusCode}`));
    })
      .on('error', reject)
      .end(JSON.stringify(body));
  });
}

/** With `isSecure`, clients and peers use TLS. Unlike Gearmesh, etcd then checks no permissions. */
async function start(places: Places, isSecure = false): Promise<Loads> {
  const folder = dataFolder('etcd');
  const certificates = new TestCertificates();
  const authority = await certificates.ca();
  const { certFile, keyFile } = await authority.node('etcd', { hosts: ['127.0.0.1'] });
  const ca = isSecure ? authority.cert : undefined;
  const addresses = (await freePorts(2 * NAMES.length)).map((port) => `127.0.0.1:${port}`);
  const urlOf = (i: number): string => `${isSecure ? 'https' : 'http'}://${addresses[i]}`;
  const servers = NAMES.map((name, i) => {
    const flags = {
      name,
      'data-dir': join(folder.path, name),
      'listen-client-urls': urlOf(i),
      'advertise-client-urls': urlOf(i),
      'listen-peer-urls': urlOf(NAMES.length + i),
      'initial-advertise-peer-urls': urlOf(NAMES.length + i),
      'initial-cluster': NAMES.map((other, k) => `${other}=${urlOf(NAMES.length + k)}`).join(),
      ...(isSecure && {
        'cert-file': certFile,
        'key-file': keyFile,
        'peer-cert-file': certFile,
        'peer-key-file': keyFile,
        'peer-trusted-ca-file': authority.certFile,
      }),
    };
    const command = [program('etcd'), ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)];
    return new Server({
      name: `etcd ${name}`,
      command,
      directory: folder.path,
      log: join(folder.path, `${name}.log`),
    });
  });
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.kill()));
    folder.remove();
    certificates.remove();
  };
  const left = async (): Promise<number> =>
    Number((await ask(addresses[0]!, ca, 'kv/range', { ...ALL, count_only: true })).count ?? 0);
  try {
    await servers[0]!.untilReady(async () => (await left()) === 0);
  } catch (error) {
    await stop();
    throw error;
  }
  return Loads.start({
    version: versionOf('etcd', '--version'),
    batches: '',
    driver: 'etcd',
    sdk: { checkout: '', options: ca ? { tls: { ca } } : {} },
    clients: { submit: 1, work: 0 },
    pids: () => servers.map(({ pid }) => pid),
    async addresses() {
      const all = addresses.slice(0, NAMES.length);
      const statuses = await Promise.all(all.map((address) => ask(address, ca, 'maintenance/status', {})));
      const leader = all[statuses.findIndex(({ header, leader }) => header.member_id === leader)]!;
      return used([leader, ...all.filter((address) => address !== leader)], places);
    },
    left,
    async purge() {
      const { revision } = (await ask(addresses[0]!, ca, 'kv/deleterange', ALL)).header;
      await ask(addresses[0]!, ca, 'kv/compaction', { revision, physical: true });
    },
    stop,
  });
}

export const etcd: Peer = {
  name: 'etcd',
  durability: 'on the disks of two of three nodes',
  isStore: true,
  missing: async () => missing('etcd', '--version'),
  start,
};
