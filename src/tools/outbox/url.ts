/** Reads the URL of a database as libpq does. No error contains a value of the URL. */
import { existsSync } from 'node:fs';

/** Connection parameters by their names in libpq. `host`, `hostaddr` and `port` are lists with commas. */
export type Parameters = Readonly<Record<string, string | undefined>>;

/** A password with an unescaped "/", "?" or "#" would be taken for a host or a database, which error messages name. */
const SHAPE =
  /^postgres(?:ql)?:\/\/(?:([^:/?#\s]*)(?::([^/?#\s]*))?@)?([^@/?#\s]*)(?:\/([^@?#\s]*))?(?:\?([^@#\s]*))?$/;
const HOST = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/;
const EXPECTED =
  'expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters percent-encoded';
const VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];
const AUTH_METHOD = /^(password|md5|gss|sspi|scram-sha-256|oauth|none)$/;

/** The parameters that can also come from the environment, with the values that can be honoured. Null: any value. */
const KNOWN: Readonly<Record<string, readonly string[] | null>> = {
  host: null,
  hostaddr: null,
  port: null,
  connect_timeout: null,
  target_session_attrs: ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'],
  sslmode: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'],
  sslnegotiation: ['postgres', 'direct'],
  sslrootcert: null,
  sslcrl: null,
  sslcert: null,
  sslkey: null,
  sslpassword: null,
  sslcertmode: ['disable', 'allow'],
  sslcompression: null,
  sslsni: ['1'],
  ssl_min_protocol_version: VERSIONS,
  ssl_max_protocol_version: VERSIONS,
  requiressl: ['0', '1'],
  channel_binding: ['disable', 'prefer', 'require'],
  require_auth: null,
  gssencmode: ['disable', 'prefer'],
  sslcrldir: [],
  requirepeer: [],
  service: [],
};
/** Other unknown names are ignored, because URLs often carry the options of an ORM. */
const SECURITY = /ssl|tls|cert|encmode|auth|binding|passfile|scram/i;
/** Values of the parameter `ssl` of other drivers. */
const SSL_MODES = new Map([
  ['true', 'verify-full'],
  ['1', 'verify-full'],
  ['no-verify', 'require'],
  ['false', 'disable'],
  ['0', 'disable'],
]);

/** Throws Error for an invalid URL, for a parameter that cannot be honoured, and for a missing file. */
export function parseUrl(url: string, environment: Parameters): Parameters {
  const given = split(url);
  const all = { ...given };
  const reject = (name: string, problem = 'is not supported: remove it'): never => {
    throw new Error(`${name in given ? `the parameter ${name.slice(0, 40)}` : variableOf(name)} ${problem}`);
  };
  for (const name of Object.keys(given)) {
    const isKnown = name === 'ssl' ? SSL_MODES.has(given.ssl!) : Object.hasOwn(KNOWN, name);
    if (!isKnown && SECURITY.test(name))
      reject(name, 'is not supported: remove it, and choose the protection with sslmode');
  }
  for (const [name, values] of Object.entries(KNOWN)) {
    all[name] ??= environment[variableOf(name)] || undefined;
    if (name === 'sslmode' && !(name in given) && all[name] === 'no-verify') continue;
    if (all[name] !== undefined && values?.includes(all[name]) === false)
      reject(name, values.length === 0 ? undefined : `is none of ${values.join(', ')}`);
  }
  if (given.sslmode === undefined) all.sslmode = impliedMode(given, all.ssl, all);
  if (!/^-?\d{1,6}$/.test(all.connect_timeout ?? '0'))
    reject('connect_timeout', 'is not a number of seconds');
  if (all.requiressl === '1' && /^(disable|allow|prefer)$/.test(all.sslmode!))
    reject('requiressl', 'contradicts sslmode: remove one of them');
  if (all.sslrootcert === 'system' && all.sslmode !== 'verify-full')
    reject('sslrootcert', 'names the CAs of the system, which needs sslmode=verify-full');
  for (const name of all.sslmode === 'disable' ? [] : ['sslrootcert', 'sslcert', 'sslkey', 'sslcrl']) {
    if (all[name] !== undefined && all[name] !== 'system' && !existsSync(all[name]))
      reject(name, 'names a file that is missing or not accessible: correct the path, or remove it');
  }
  checkMethods(all.require_auth);
  serversOf(all);
  return all;
}

function variableOf(name: string): string {
  return `PG${(name === 'connect_timeout' ? name : name.replaceAll('_', '')).toUpperCase()}`;
}

/** The mode of a URL without `sslmode`. The certificate is checked whenever something else asks for TLS. */
function impliedMode(given: Parameters, ssl: string | undefined, all: Parameters): string {
  if (given.sslrootcert || given.sslcert || given.sslkey) return 'verify-full';
  if (ssl !== undefined) return SSL_MODES.get(ssl)!;
  if (given.sslnegotiation === 'direct' || /^(prefer|require|verify-ca)$/.test(all.sslmode ?? ''))
    return 'verify-full';
  if (all.sslmode === 'no-verify') return 'require';
  return (
    all.sslmode ??
    (all.sslrootcert === 'system' ? 'verify-full' : all.requiressl === '1' ? 'require' : 'prefer')
  );
}

function checkMethods(methods: string | undefined): void {
  const sign = methods?.startsWith('!') ? '!' : '';
  if (methods?.split(',').some((one) => !one.startsWith(sign) || !AUTH_METHOD.test(one.slice(sign.length))))
    throw new Error(
      'require_auth: expected methods such as scram-sha-256, either all or none of them after "!"',
    );
}

export interface Server {
  /** Name that the certificate must have, or the folder of a Unix socket. */
  readonly host: string;
  /** IP address to use in place of the name; '' if there is none. */
  readonly address: string;
  readonly port: number;
}

/** Returns the servers in the order of the URL. */
export function serversOf({ host, hostaddr, port = '' }: Parameters): Server[] {
  const [hosts, addresses, ports] = [
    (host ?? hostaddr ?? '').split(','),
    hostaddr?.split(','),
    port.split(','),
  ];
  if (addresses !== undefined && addresses.length !== hosts.length)
    throw new Error('hostaddr: expected one address for each host');
  if (
    ![1, hosts.length].includes(ports.length) ||
    ports.some((one) => !/^\d*$/.test(one) || Number(one) > 65_535)
  )
    throw new Error('port: expected a number up to 65535, or one for each host');
  return hosts.map((name, i) => ({
    host: name || addresses?.[i] || 'localhost',
    address: addresses?.[i] ?? '',
    port: Number((ports[i] ?? ports[0]) || 5432),
  }));
}

/** Returns the parameters that are in the URL and not empty. */
function split(url: string): Parameters {
  const [whole, user, password, list = '', dbname, query = ''] = SHAPE.exec(url) ?? [];
  const hosts = list.split(',').map((one) => HOST.exec(one));
  if (whole === undefined || hosts.includes(null)) throw new Error(EXPECTED);
  const host = hosts.map((one) => one![1] ?? one![2]).join(',');
  const pairs = Object.entries({ user, password, host, port: hosts.map((one) => one![3]).join(','), dbname });
  for (const pair of query.split('&')) {
    const [name, ...rest] = pair.split('=');
    // Programs that encode a form write a space as "+".
    pairs.push([decoded(name!), name === 'options' ? rest.join('=').replaceAll('+', ' ') : rest.join('=')]);
    if (!rest.join('') && SECURITY.test(name!))
      throw new Error(`the parameter ${name!.slice(0, 40)} has no value: give one, or remove it`);
  }
  return Object.fromEntries(pairs.flatMap(([name, value]) => (value ? [[name, decoded(value)]] : [])));
}

/** A "%" without two hexadecimal digits stands for itself. */
function decoded(text: string): string {
  if (text.includes('%00')) throw new Error(EXPECTED);
  return text.replace(/(%[0-9a-f]{2})+/gi, (bytes) =>
    Buffer.from(bytes.replaceAll('%', ''), 'hex').toString(),
  );
}
