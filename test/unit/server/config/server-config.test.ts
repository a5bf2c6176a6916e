import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { DEFAULT_SETTINGS } from '../../../../src/cluster/state/types.js';
import { ConfigError, loadServerConfig } from '../../../../src/server/config/index.js';
import { loadValues } from '../../../../src/server/config/load.js';
import { text } from '../../../../src/server/config/option.js';
import {
  environmentNameOf,
  flagOf,
  OPTION_OF_SETTING,
  OPTIONS,
} from '../../../../src/server/config/options.js';
import { ROOT } from '../../../support/root.js';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-config-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function yaml(content: string): string {
  const path = join(directory, 'gearmesh.yaml');
  writeFileSync(path, content);
  return path;
}

const load = (
  flags: Record<string, string | boolean> = {},
  environment: Record<string, string> = {},
  file?: string,
  hostname = 'somewhere',
) => loadServerConfig({ flags, environment, file }, hostname);

function problems(run: () => unknown): readonly string[] {
  try {
    run();
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  throw new Error('expected the configuration to be refused');
}

describe('sources of settings', () => {
  test('take precedence in the order flag, environment, file, default', () => {
    const file = yaml('drain-timeout-ms: 3s\n');
    const environment = { GEARMESH_DRAIN_TIMEOUT_MS: '2s' };
    const of = (...o: Parameters<typeof load>) => load(...o).values['drain-timeout-ms'];
    expect(of({ 'drain-timeout-ms': '1s' }, environment, file)).toBe(1_000);
    expect(of({}, environment, file)).toBe(2_000);
    expect(of({}, {}, file)).toBe(3_000);
    expect(of()).toBe(20_000);
  });

  test('GEARMESH_CONFIG gives the path of the file, and --config overrides it', () => {
    const file = yaml('cluster-name: from-file\n');
    expect(load({}, { GEARMESH_CONFIG: file }).values['cluster-name']).toBe('from-file');
    expect(problems(() => load({}, { GEARMESH_CONFIG: file }, '/nowhere.yaml'))[0]).toContain(
      '/nowhere.yaml',
    );
  });

  test('an empty variable counts as unset', () => {
    expect(load({}, { GEARMESH_CLUSTER_NAME: '' }).values['cluster-name']).toBe('gearmesh');
  });

  test('a dot in a key is nesting in YAML, a dash in flags and an underscore in variables', () => {
    expect(flagOf('limits.jobs-max')).toBe('--limits-jobs-max');
    expect(environmentNameOf('limits.jobs-max')).toBe('GEARMESH_LIMITS_JOBS_MAX');
    const nested = yaml('limits:\n  jobs-max: 7\nretry.max-attempts: 9\n');
    expect(load({}, {}, nested).settings).toMatchObject({ jobsMax: 7, maxAttempts: 9 });
  });

  test('peers in YAML can be text, a list or a map', () => {
    const expected = [
      { name: 'n1', host: '127.0.0.1', port: 7731 },
      { name: 'n2', host: '127.0.0.1', port: 7741 },
    ];
    for (const content of [
      'peers: n1=127.0.0.1:7731,n2=127.0.0.1:7741\n',
      'peers:\n  - n1=127.0.0.1:7731\n  - n2=127.0.0.1:7741\n',
      'peers:\n  n1: 127.0.0.1:7731\n  n2: 127.0.0.1:7741\n',
    ]) {
      expect(load({}, {}, yaml(content)).peers).toEqual(expected);
    }
  });
});

describe('the error for an invalid setting', () => {
  const expected =
    'expected a duration from 50ms to 1m: a number of milliseconds, or a number with ms, s, m, h or d';
  test('contains the flag, the value and the expected values', () => {
    expect(problems(() => load({ 'election-timeout-ms': 'soon' }))).toEqual([
      `election-timeout-ms = "soon" (from flag --election-timeout-ms): ${expected}`,
    ]);
  });
  test('contains the environment variable', () => {
    expect(problems(() => load({}, { GEARMESH_ELECTION_TIMEOUT_MS: '5' }))).toEqual([
      `election-timeout-ms = "5" (from environment variable GEARMESH_ELECTION_TIMEOUT_MS): ${expected}`,
    ]);
  });
  test('contains the path of the file', () => {
    const file = yaml('election-timeout-ms: [1]\n');
    expect(problems(() => load({}, {}, file))).toEqual([
      `election-timeout-ms = [1] (from file ${file}): ${expected}`,
    ]);
  });
  test('lists all problems', () => {
    expect(problems(() => load({ id: '-', 'listen-grpc': 'x', 'log-level': 'loud' }))).toHaveLength(3);
  });
  test('does not contain the value of a secret', () => {
    const table = {
      token: text('', {
        section: 'Node',
        help: '',
        placeholder: 'T',
        expected: 'eight letters',
        secret: true,
        valid: (v) => v.length === 8,
      }),
    };
    const message = problems(() => loadValues(table, { flags: { token: 'hunter2' }, environment: {} }))[0];
    expect(message).toBe('token = (secret) (from flag --token): expected eight letters');
  });
  test('suggests the most similar setting for an unknown key', () => {
    const file = yaml('limits:\n  job-max: 7\n');
    expect(problems(() => load({}, {}, file))).toEqual([
      `unknown setting limits.job-max (from file ${file}): did you mean limits.jobs-max?`,
    ]);
  });
  test('covers files that are not YAML, or not a map', () => {
    expect(problems(() => load({}, {}, yaml('a: [1\n')))[0]).toContain(directory);
    expect(problems(() => load({}, {}, yaml('just words\n')))[0]).toContain('expected "key: value" lines');
  });
  test('is only a warning for a variable that resembles no setting, and none for those of Kubernetes', () => {
    const { warnings } = load(
      {},
      {
        GEARMESH_HOME: '/x',
        GEARMESH_PEERS_PORT_7731_TCP: 'tcp://10.0.0.1:7731',
        GEARMESH_ADMIN_SERVICE_PORT: '80',
        GEARMESH_SERVICE_HOST: '10.0.0.1',
        GEARMESH_PORT: 'tcp://10.0.0.1:7730',
        GEARMESH_PORT_7730_TCP_ADDR: '10.0.0.1',
        GEARMESH_CLIENT_SERVICE_PORT_GRPC: '7730',
        HOME: '/root',
      },
    );
    expect(warnings).toEqual(['unknown environment variable GEARMESH_HOME']);
  });
  test.each([
    'GEARMESH_ADMIN_TOKENFILE',
    'GEARMESH_ADMIN_TOKEN',
    'GEARMESH_TLS_CERT_FILE',
    'GEARMESH_HTTP_PORT',
    'GEARMESH_CONFG',
    'GEARMSH_ADMIN_TOKEN_FILE',
    'gearmesh_admin_token_file',
  ])('covers the misspelt variable %s', (name) => {
    expect(problems(() => load({}, { [name]: '8080' }))).toEqual([
      expect.stringContaining(`unknown environment variable ${name}: `),
    ]);
  });
  test('does not cover the variables that the manual gives to the SDKs, the command and the agent', () => {
    const pages = ['reference/cli', 'reference/agent-details', 'using/connecting', 'using/php', 'using/go'];
    const texts = pages.map((page) => readFileSync(join(ROOT, `docs/${page}.md`), 'utf8'));
    const settings = ['config', ...Object.keys(OPTIONS)].map(environmentNameOf);
    const names = texts
      .join()
      .match(/GEARMESH_\w*[A-Z]\b/g)!
      .filter((name) => !settings.includes(name));
    expect(names).toContain('GEARMESH_JOB_ID');
    expect(load({}, Object.fromEntries(names.map((name) => [name, 'x']))).warnings).toEqual([]);
  });
  test('covers an empty flag, and a setting that protects the node and is empty anywhere', () => {
    for (const start of [
      () => load({ peers: '' }),
      () => load({ 'admin-token-file': '' }),
      () => load({}, { GEARMESH_ADMIN_TOKEN_FILE: '' }),
      () => load({}, { GEARMESH_CONFIG: '' }),
      () => load({}, {}, yaml('tls-client-ca: ""')),
    ])
      expect(problems(start)).toEqual([expect.stringContaining('is empty: give it a value')]);
    expect(load({ 'listen-gearman': '' }).values['listen-gearman']).toBeNull();
  });
});

describe('values of settings', () => {
  test.each([
    ['segment-bytes', '67108864', 64 * 2 ** 20],
    ['segment-bytes', '8MiB', 8 * 2 ** 20],
    ['segment-bytes', '1 gib', 2 ** 30],
    ['drain-timeout-ms', '1500', 1_500],
    ['drain-timeout-ms', '2 m', 120_000],
    ['jobs.retention-ms', '1d', 86_400_000],
  ] as const)('%s accepts %s', (key, given, value) => {
    expect(load({ [key]: given }).values[key]).toBe(value);
  });
  test.each([
    ['segment-bytes', '8MB'],
    ['segment-bytes', '1KiB'],
    ['segment-bytes', '-1'],
    ['segment-bytes', '1e9'],
    ['drain-timeout-ms', '1.5s'],
    ['listen-grpc', '127.0.0.1'],
    ['listen-grpc', '127.0.0.1:0'],
    ['listen-grpc', '127.0.0.1:65536'],
    ['listen-grpc', '::1:7730'],
    ['insecure', 'maybe'],
    ['peers', 'n1=127.0.0.1:1,n1=127.0.0.1:2'],
    ['peers', 'n1=127.0.0.1:1,n2=127.0.0.1:1'],
    ['peers', '127.0.0.1:1'],
    ['peers-template', 'gearmesh:7731'],
    ['pod-ip', '[fd00::1]'],
  ])('%s rejects %s', (key, given) => {
    expect(problems(() => load({ [key]: given }))[0]).toContain(`${key} = ${JSON.stringify(given)}`);
  });
  test('IPv6 addresses are accepted in brackets', () => {
    expect(load({ 'listen-grpc': '[::1]:7730' }).advertise.grpc).toEqual({ host: '::1', port: 7730 });
  });
  test.each([
    ['', '0.0.0.0'],
    ['10.0.0.1', '0.0.0.0'],
    ['fd00::1', '::'],
  ])('with the pod-ip "%s", only the host 0.0.0.0 becomes %s', (ip, host) => {
    const { values } = load({ 'pod-ip': ip, 'listen-gearman': '0.0.0.0:4730', insecure: 'true' });
    expect([values['listen-gearman'], values['listen-grpc'].host]).toEqual([
      { host, port: 4730 },
      '127.0.0.1',
    ]);
  });
  test('every default is valid in the form in which it is shown', () => {
    for (const [key, option] of Object.entries(OPTIONS)) {
      const shown = option.show(option.default as never);
      if (key === 'peers-template' || shown !== '') expect(option.parse(shown), key).toEqual(option.default);
    }
  });
  test('a new cluster starts with the defaults of the options, and each replicated setting has one option', () => {
    // When a release adds a setting, an existing cluster takes its value from `DEFAULT_SETTINGS`. That value must preserve the
    // behaviour of the cluster. A new cluster uses the defaults of the options instead, which may differ.
    const changed = { payloadBytesMax: 512 << 10, retentionMs: 86_400_000, retainedBytesMax: 512 * 2 ** 20 };
    expect(load().settings).toEqual({ ...DEFAULT_SETTINGS, ...changed });
    expect(new Set(Object.values(OPTION_OF_SETTING)).size).toBe(Object.keys(DEFAULT_SETTINGS).length);
  });
});

describe('the configuration of a server', () => {
  test('without peers is a cluster of one node', () => {
    const config = load();
    expect(config.id).toBe('n1');
    expect(config.peers).toEqual([{ name: 'n1', host: '127.0.0.1', port: 7731 }]);
  });

  test('derives the name and the peers of a pod in Kubernetes', () => {
    const config = load(
      {
        'id-from-hostname': true,
        'peers-template': 'gearmesh-{i}.gearmesh-peers:7731',
        replicas: '3',
        'listen-grpc': '0.0.0.0:7730',
        'listen-peer': '0.0.0.0:7731',
        'listen-http': '[::]:7732',
        insecure: true,
      },
      {},
      undefined,
      'gearmesh-1.gearmesh-peers.jobs.svc.cluster.local',
    );
    expect(config.id).toBe('gearmesh-1');
    expect(config.peers.map((p) => p.name)).toEqual(['gearmesh-0', 'gearmesh-1', 'gearmesh-2']);
    expect(config.peers[2]).toEqual({ name: 'gearmesh-2', host: 'gearmesh-2.gearmesh-peers', port: 7731 });
    expect(config.advertise).toEqual({
      peer: { host: 'gearmesh-1.gearmesh-peers', port: 7731 },
      grpc: { host: 'gearmesh-1.gearmesh-peers', port: 7730 },
      http: { host: 'gearmesh-1.gearmesh-peers', port: 7732 },
    });
  });

  test.each([
    [{ 'id-from-hostname': true, id: 'n1' }, 'id and id-from-hostname'],
    [{ 'peers-template': 'a-{i}:1', peers: 'n1=a:1', replicas: '1' }, 'peers and peers-template'],
    [{ 'peers-template': 'a-{i}:1' }, 'set replicas too'],
    [{ replicas: '3' }, 'valid only together with peers-template'],
    [{ 'peers-template': '10.0.0.{i}:1', replicas: '3' }, 'host names that differ'],
    [{ peers: 'n2=127.0.0.1:7731' }, 'expected one of the names in the list of peers (n2)'],
    [{ join: true }, 'join: set peers or peers-template too'],
    [{ 'heartbeat-ms': '200' }, 'at most a quarter of election-timeout-ms (400)'],
    [{ 'jobs.dedupe-window-min-ms': '10m' }, 'at most jobs.dedupe-window-ms'],
    [{ 'retry.max-backoff-ms': '10' }, 'at most retry.max-backoff-ms'],
  ])('rejects %o', (flags, part) => {
    expect(problems(() => load(flags)).join('\n')).toContain(part);
  });

  test('a node beyond the founders takes its address from the template', () => {
    const config = load({ id: 'k8-12', join: true, 'peers-template': 'k8-{i}.peers:7731', replicas: '3' });
    expect(config.peers.map(({ name }) => name)).toEqual(['k8-0', 'k8-1', 'k8-2']);
    expect(config.advertise.peer).toEqual({ host: 'k8-12.peers', port: 7731 });
  });

  test.each(['listen-grpc', 'listen-peer', 'listen-http', 'listen-gearman'])(
    'requires --insecure for a %s that is not a loopback address, and the error says so',
    (key) => {
      const flags = { [key]: '10.0.0.1:7799' };
      expect(problems(() => load(flags))).toEqual([
        expect.stringMatching(`${key} = "10.0.0.1:7799".*--insecure`),
      ]);
      expect(load({ ...flags, insecure: true }).values.insecure).toBe(true);
      expect(load({ [key]: '127.8.0.1:7799' }).values.insecure).toBe(false);
    },
  );

  test.each(['listen-grpc', 'listen-http', 'listen-gearman'])(
    'opens %s to other machines only with a certificate and a credential, and names what is missing',
    (key) => {
      const open = { [key]: '10.0.0.1:7799' };
      const tls = { 'tls-cert': 'n1.crt', 'tls-key': 'n1.key' };
      const admin = { 'admin-token-file': 'admin.token' };
      expect(problems(() => load({ ...open, ...tls }))[0]).toContain('needs a way to authenticate callers');
      expect(problems(() => load({ ...open, ...admin }))[0]).toContain(
        'needs a certificate (--tls-cert, --tls-key):',
      );
      expect(load({ ...open, ...tls, ...admin }).values.insecure).toBe(false);
    },
  );

  test('opens the peer port to other machines only with mutual TLS', () => {
    const flags = { 'listen-peer': '10.0.0.1:7731', 'tls-cert': 'n1.crt', 'tls-key': 'n1.key' };
    expect(problems(() => load(flags))[0]).toContain('needs mutual TLS');
    expect(load({ ...flags, 'tls-peer-ca': 'ca.crt' }).values.insecure).toBe(false);
  });

  test.each([
    [{ 'tls-cert': 'n1.crt' }, 'tls-cert: set tls-key too'],
    [{ 'tls-client-ca': 'ca.crt' }, 'tls-client-ca: set tls-cert too'],
    [{ 'tls-peer-ca': 'ca.crt' }, 'tls-peer-ca: set tls-cert or tls-peer-cert too'],
    [{ 'oidc-issuer': 'https://issuer.example' }, 'oidc-issuer: set oidc-audience too'],
  ])('rejects the incomplete options %o, even with --insecure', (flags, problem) => {
    expect(problems(() => load({ ...flags, insecure: true }))).toEqual([problem]);
  });

  test('does not advertise a wildcard address', () => {
    const found = problems(() => load({ 'listen-peer': '0.0.0.0:7731', insecure: true }));
    expect(found).toEqual([expect.stringContaining('advertise-peer = "0.0.0.0:7731"')]);
    expect(
      load({ 'listen-peer': '0.0.0.0:7731', 'advertise-peer': 'a.example:1', insecure: true }).advertise.peer,
    ).toEqual({ host: 'a.example', port: 1 });
  });
});
