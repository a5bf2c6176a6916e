/** Reads the URL of a database as libpq does. No error contains a value of the URL. */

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

/** Throws Error for an invalid URL, and for a security parameter that cannot be honoured. */
export function parseUrl(url: string, environment: Parameters): Parameters {
  const { ssl, ...given } = split(url);
  for (const name of Object.keys(given))
    if (!Object.hasOwn(KNOWN, name) && SECURITY.test(name))
      throw new Error(`the parameter ${name.slice(0, 40)} is not supported`);
  if (ssl !== undefined && !SSL_MODES.has(ssl)) throw new Error('ssl: expected true or false');
  const all = { ...given };
  for (const name of Object.keys(KNOWN)) all[name] ??= environment[variableOf(name)] || undefined;
  all.sslmode = given.sslmode ?? impliedMode(given, ssl, all);
  // Not a mode of libpq. Release 0.3.0 checks the certificate for it.
  if (all.sslmode === 'no-verify') all.sslmode = 'verify-full';
  for (const [name, values] of Object.entries(KNOWN)) {
    if (all[name] === undefined || values === null || values.includes(all[name])) continue;
    const source = name in given ? `the parameter ${name}` : variableOf(name);
    throw new Error(
      values.length === 0 ? `${source} is not supported` : `${source}: expected ${values.join(', ')}`,
    );
  }
  checkCombination(all);
  return all;
}

function variableOf(name: string): string {
  return `PG${(name === 'connect_timeout' ? name : name.replaceAll('_', '')).toUpperCase()}`;
}

/** The mode of a URL without `sslmode`. Release 0.3.0 checks the certificate whenever something else asks for TLS. */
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

function checkCombination(all: Parameters): void {
  const { sslmode, require_auth: methods, connect_timeout: timeout = '0' } = all;
  if (all.sslrootcert === 'system' && sslmode !== 'verify-full')
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  if (all.requiressl === '1' && /^(disable|allow|prefer)$/.test(sslmode!))
    throw new Error('requiressl=1 needs sslmode=require or stricter');
  const sign = methods?.startsWith('!') ? '!' : '';
  if (methods?.split(',').some((one) => !one.startsWith(sign) || !AUTH_METHOD.test(one.slice(sign.length))))
    throw new Error(
      'require_auth: expected methods such as scram-sha-256, either all or none of them after "!"',
    );
  if (!/^-?\d{1,6}$/.test(timeout)) throw new Error('connect_timeout: expected seconds');
  serversOf(all);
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
    if (!rest.join('') && SECURITY.test(name!) && !/^ssl(root)?cert$|^sslkey$/.test(name!))
      throw new Error(`the parameter ${name!.slice(0, 40)} has no value`);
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
