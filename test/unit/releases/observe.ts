import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '../../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';
import { freePorts } from '../../support/ports.js';
import { until } from '../../support/real-cluster.js';
import { gearmesh } from '../tools/cli/context.js';
import { type Fields, fieldsOf } from './fields.js';
import { type HttpApi, observeHttpApi } from './http-api.js';
import { standInCluster, standInGearmand } from './stand-ins.js';

/**
 * The part of the public interface (`Surface` in surface.ts) that is observed at run time: the output of a node and of commands.
 */
export interface Observed {
  /** Fields of the output of each command with `--json`. */
  readonly json: Readonly<Record<string, Fields>>;
  /** Environment variables that commands read, except those of settings. */
  readonly environment: readonly string[];
  /** Environment variables that `gearmesh work` sets for its command. */
  readonly workEnvironment: readonly string[];
  /** Paths that the HTTP listener serves. */
  readonly http: readonly string[];
  readonly httpApi: HttpApi;
  /** Values of labels with a fixed set of values, by metric and label. */
  readonly labelValues: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;
}

/** Labels with a fixed set of values. Other labels contain names, for example of functions and nodes. */
const FIXED_LABELS = new Set(['limit', 'mode', 'outcome', 'phase', 'priority', 'quantile', 'role']);

/** Size of a payload that is stored as a blob. */
const LARGE_BYTES = 600 * 1024;

/** Flags that change the fields of a command's output. */
const VARIANTS = new Set(['--dry-run', '--wait']);

/** Commands that use no cluster. */
const OFFLINE = new Set([
  ...['version', 'access secret', 'access audit verify', 'certs create', 'certs show'],
  ...['backup list', 'backup verify', 'backup prune', 'backup restore'],
]);

/** Starts a node in this process, runs every command that has `--json` except `dev` and `agent status`, and stops the node. */
export async function observe(): Promise<Observed> {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-surface-'));
  const ports = await freePorts(3);
  const [grpc, peer, http] = ports.map((port) => `127.0.0.1:${port}`) as [string, string, string];
  const samples = new Samples(grpc);
  const tokenFile = join(directory, 'admin.token');
  await samples.run('access secret', [tokenFile]);
  const stop = new AbortController();
  const node = gearmesh(
    [
      ...['server', '--data-dir', join(directory, 'data'), '--log-level', 'error', '--listen-gearman', ''],
      ...['--listen-grpc', grpc, '--listen-peer', peer, '--listen-http', http],
      // With --insecure, only the commands that manage access need the token.
      ...['--admin-token-file', tokenFile, '--insecure'],
    ],
    { signal: stop.signal },
  );
  const client = new Client({ endpoints: grpc });
  const worker = new Worker({ endpoints: grpc, name: 'w' });
  try {
    await samples.run('version', []);
    await jobs(samples, client, worker);
    await groups(samples);
    await queues(samples);
    await schedules(samples, client, directory);
    await samples.run('status');
    await samples.run('cluster status');
    await samples.run('doctor');
    await backups(samples, directory);
    await samples.run('cluster settings get');
    await samples.run('cluster settings set', ['limits.jobs-max=5000000']);
    await samples.run('bench', ['--jobs', '10']);
    await withStandIns(samples);
    await top(samples, client);
    const labelValues = fixedLabels(await (await fetch(`http://${http}/metrics`)).text());
    const httpApi = await observeHttpApi(http, client);
    await security(samples, directory, tokenFile);
    return {
      json: samples.fields(),
      environment: await environment(grpc),
      workEnvironment: await workEnvironment(grpc),
      http: await paths(http),
      httpApi,
      labelValues,
    };
  } finally {
    await worker.stop();
    await client.close();
    stop.abort();
    await node;
    rmSync(directory, { recursive: true });
  }
}

/** JSON output of the commands, by command. */
class Samples {
  readonly #endpoint: string;
  readonly #byCommand = new Map<string, unknown[]>();

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  /** Runs a command with `--json`, records its output, and returns it. */
  async run(command: string, more: readonly string[] = [], endpoint = this.#endpoint): Promise<unknown> {
    const value = await this.output(command, more, endpoint);
    const variant = more.find((word) => VARIANTS.has(word));
    this.record(variant === undefined ? command : `${command} ${variant}`, value);
    return value;
  }

  /** Runs a command with `--json`, and returns its output. */
  async output(command: string, more: readonly string[] = [], endpoint = this.#endpoint): Promise<unknown> {
    const at = OFFLINE.has(command) ? [] : ['--endpoint', endpoint];
    const args = [...command.split(' '), ...more, ...at, '--json'];
    const { out, err } = await gearmesh(args);
    if (out === '') throw new Error(`gearmesh ${args.join(' ')} printed no JSON: ${err}`);
    // `access audit` prints one line for each record.
    return JSON.parse(command === 'access audit' ? out.split('\n')[0]! : out);
  }

  record(command: string, value: unknown): void {
    const name = `gearmesh ${command}`;
    this.#byCommand.set(name, [...(this.#byCommand.get(name) ?? []), value]);
  }

  fields(): Readonly<Record<string, Fields>> {
    const sorted = [...this.#byCommand].sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(sorted.map(([name, values]) => [name, fieldsOf(values)]));
  }
}

/**
 * Records a board that has a time to start, and the problem of a function without workers. The node reads its counters once a
 * second, and does not count the jobs that started before its first reading.
 */
async function top(samples: Samples, client: Client): Promise<void> {
  type Board = { time_to_start_ms: object | null; problems: { kind: string }[] };
  await until(60_000, async () => {
    await client.run('plain', 'text').result;
    const board = (await samples.output('top')) as Board;
    // Other problems depend on the machine.
    const problems = board.problems.filter(({ kind }) => kind === 'no-workers');
    if (board.time_to_start_ms === null || problems.length === 0) return false;
    samples.record('top', { ...board, problems });
    return true;
  });
}

async function backups(samples: Samples, directory: string): Promise<void> {
  const store = join(directory, 'backups');
  await samples.run('backup create', ['--to', store]);
  await samples.run('backup list', [store]);
  await samples.run('backup verify', [store]);
  await samples.run('backup prune', [store, '--keep', '1d']);
  await samples.run('backup restore', [store, '--data-dir', join(directory, 'restored'), '--id', 'n1']);
}

/** Runs the commands for jobs on scheduled, running, succeeded and failed jobs, with text, binary and large payloads. */
async function jobs(samples: Samples, client: Client, worker: Worker): Promise<void> {
  worker.handle('echo', async (job, ctx) => {
    ctx.progress(1, 2, 'half');
    await ctx.data('data');
    return job.payload;
  });
  worker.handle('plain', (job) => job.payload);
  worker.handle('fail', (job) => {
    throw new NonRetryableError('no', { code: 'NO', details: job.payload });
  });
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  worker.handle('hold', () => held);
  await worker.start();
  await client.submit('unserved', 'text');
  const ids: string[] = [];
  for (const args of [
    ['echo', 'text'],
    ['fail', 'text'],
  ]) {
    const { job_id } = (await samples.run('submit', [...args, '--wait'])) as { job_id: string };
    ids.push(job_id);
  }
  for (const payload of [Uint8Array.of(0xff), new Uint8Array(LARGE_BYTES)]) {
    const run = client.run('echo', payload, { runTimeoutMs: 60_000, resultRetentionMs: 600_000 });
    ids.push((await run.result).jobId);
  }
  const running = client.run('hold');
  for await (const { type } of running) if (type === 'started') break;
  await samples.run('jobs get', [running.jobId]);
  release();
  await running.result;
  const start = new Date(Date.now() + 7_200_000).toISOString();
  const later = [
    'later',
    'text',
    '--delay',
    '1h',
    '--start-before',
    start,
    '--unique',
    'key',
    '--meta',
    'k=v',
  ];
  const { job_id: waiting } = (await samples.run('submit', later)) as { job_id: string };
  ids.push(waiting);
  for (const id of ids) {
    await samples.run('jobs get', [id]);
    await samples.run('jobs explain', [id]);
  }
  await samples.run('jobs watch', [ids[1]!]);
  // A watch gets the data of a job only if it begins before its end, or shortly after it.
  await until(60_000, async () => {
    const { jobId } = await client.submit('echo', 'text');
    return 'data' in ((await samples.run('jobs watch', [jobId])) as object);
  });
  await samples.run('jobs list');
  await samples.run('jobs failures');
  await samples.run('jobs acknowledge', [ids[1]!]);
  await samples.run('jobs update', [waiting, '--priority', 'high']);
  await samples.run('jobs signal', [waiting, 'approval', 'true']);
  await samples.run('jobs send', [waiting, 'chat', '1']);
  await samples.run('jobs send-or-start', ['desk', 'ada', 'chat', '1']);
  await samples.run('jobs cancel', [waiting]);
  await samples.run('jobs retry', [waiting]);
  await samples.run('jobs cancel', [waiting]);
  await samples.run('jobs delete', [waiting]);
  await samples.run('jobs move', ['--function', 'desk', '--key', 'absent', '--to', 'other']);
  await samples.run('workers drain', ['w']);
  await samples.run('workers list');
  await samples.run('workers resume', ['w']);
  await samples.run('jobs import', ['/dev/null', '--partial']);
  await samples.run('jobs erase', ['--key', 'absent', '--yes', '--timeout', '1s']);
  await samples.run('cluster erase', ['--timeout', '1s']);
}

async function groups(samples: Samples): Promise<void> {
  await samples.run('groups create', ['--id', 'g', '--keep', '--retention', '1h']);
  await samples.run('groups create', ['--id', 'inner', '--parent', 'g']);
  await samples.run('groups close', ['inner']);
  const member = ['member', 'text', '--group', 'g', '--after', 'group:inner'];
  await samples.run('jobs get', [((await samples.run('submit', member)) as { job_id: string }).job_id]);
  await samples.run('groups get', ['g']);
  await samples.run('groups list');
  await samples.run('groups cancel', ['g', '--yes']);
  await samples.run('groups wait', ['g']);
  await samples.run('groups delete', ['g', '--yes']);
}

async function queues(samples: Samples): Promise<void> {
  await samples.run('submit', ['queued', 'text']);
  await samples.run('queues limit', ['queued', '--running', '5']);
  await samples.run('queues limit', ['queued']);
  const { job_id: held } = (await samples.run('submit', ['keyed', 'text', '--key', 'k'])) as {
    job_id: string;
  };
  await samples.run('queues key', ['keyed', 'other']);
  await samples.run('queues key', ['keyed', 'k', '--rate', '5/s', '--pause', '1h']);
  await samples.run('queues keys', ['keyed']);
  await samples.run('jobs explain', [held]);
  await samples.run('limits set', [
    'api',
    'limited',
    '--create',
    '--cost',
    '5',
    '--per',
    '1s',
    '--pause',
    '1h',
  ]);
  await samples.run('limits list', []);
  await samples.run('limits delete', ['api']);
  await samples.run('jobs get', [held]);
  await samples.run('queues defaults', ['queued', '--attempts', '3']);
  await samples.run('queues defaults', ['queued']);
  await samples.run('queues get', ['queued']);
  await samples.run('queues list');
  await samples.run('queues pause', ['queued']);
  await samples.run('queues resume', ['queued']);
  await samples.run('queues purge', ['queued']);
  await samples.run('queues drop', ['queued']);
}

async function schedules(samples: Samples, client: Client, directory: string): Promise<void> {
  // The schedule fires only on 29 February, so that it submits no job during the test.
  const calendar = { minute: 0, hour: 0, dayOfMonth: 29, month: 2 };
  const { scheduleId } = await client.schedules.create(calendar, 'later', 'text', {
    retry: { maxAttempts: 2 },
    metadata: { k: 'v' },
  });
  const withTiming = ['later', 'text', '--cron', '0 0 29 2 *', '--attempts', '2', '--meta', 'k=v'];
  const { id } = (await samples.run('schedules create', withTiming)) as { id: string };
  await samples.run('schedules update', [id, '--jitter', '1m']);
  await samples.run('schedules backfill', [id, '--from', new Date().toISOString().slice(0, 10)]);
  for (const command of ['preview', 'trigger', 'pause', 'resume', 'get'])
    await samples.run(`schedules ${command}`, [id]);
  await samples.run('schedules list');
  await samples.run('schedules get', [scheduleId]);
  await samples.run('schedules delete', [scheduleId]);
  const file = join(directory, 'schedules.yaml');
  for (const names of ['ab', 'bc']) {
    const entries = [...names].map((name) => ({
      name,
      function: 'later',
      cron: '0 0 29 2 *',
      payload: names,
    }));
    writeFileSync(
      file,
      JSON.stringify({ set: 'shop', schedules: [...entries, { ...entries[0], name: 'z', payload: 'z' }] }),
    );
    await samples.run('schedules apply', [file]);
  }
}

async function security(samples: Samples, directory: string, tokenFile: string): Promise<void> {
  const admin = (command: string, ...more: string[]) =>
    samples.run(`access ${command}`, [...more, '--token-file', tokenFile]);
  const shopFile = join(directory, 'shop.token');
  await admin('token create', 'shop', '--role', 'submitter');
  await admin('token create', 'other', '--out', join(directory, 'other.token'));
  await admin('token rotate', 'shop');
  await admin('token rotate', 'shop', '--out', shopFile);
  for (const command of ['whoami', 'access whoami']) await samples.run(command, ['--token-file', shopFile]);
  await admin('grant', 'token:shop', 'viewer');
  await admin('grants');
  const setUp = join(directory, 'teams.yaml');
  writeFileSync(setUp, '{ set: teams, namespaces: { ml: { quota: { jobs: 10 } } } }');
  await samples.run('apply', [setUp, '--token-file', tokenFile]);
  await samples.run('export', ['teams', '--token-file', tokenFile]);
  await samples.run('namespaces limit', ['ml', '--running', '2', '--token-file', tokenFile]);
  await samples.run('namespaces list', ['--token-file', tokenFile]);
  await admin('token list');
  await admin('ungrant', 'token:shop', 'viewer');
  await admin('token revoke', 'shop');
  await admin('enforce', 'off');
  const exported = join(directory, 'audit.jsonl');
  writeFileSync(exported, JSON.stringify(await admin('audit')));
  await samples.run('access audit verify', [exported]);
  await samples.run('certs create', [join(directory, 'pki'), '--node', 'n1', '--client', 'shop']);
  for (const file of ['n1.crt', 'shop.crt']) await samples.run('certs show', [join(directory, 'pki', file)]);
}

/** Runs the commands that need several nodes or a gearmand. */
async function withStandIns(samples: Samples): Promise<void> {
  const cluster = await standInCluster();
  const gearmand = await standInGearmand();
  try {
    await samples.run('cluster transfer', ['n2'], cluster.address);
    for (const verb of ['add', 'remove', 'promote', 'replace'])
      await samples.run(`cluster ${verb}`, ['n2'], cluster.address);
    await samples.run('cluster upgrade', [], cluster.address);
    await samples.run('cluster recover', ['n2'], cluster.address);
    await samples.run('cluster can-restart', ['n2'], cluster.address);
    await samples.run('cluster settings get', [], cluster.address);
    await samples.run('import gearmand', ['--from', gearmand.address, '--dry-run']);
    await samples.run('import gearmand', ['--from', gearmand.address]);
  } finally {
    cluster.close();
    gearmand.close();
  }
}

/** Returns the environment variables, except those of settings, that have an effect on commands. */
async function environment(endpoint: string): Promise<readonly string[]> {
  const list = async (variables: Record<string, string>): Promise<string> =>
    (await gearmesh(['queues', 'list', '--json', '--timeout', '10s'], { environment: variables })).out;
  const all = await list({ GEARMESH_ENDPOINT: endpoint });
  const other = await list({ GEARMESH_ENDPOINT: endpoint, GEARMESH_NAMESPACE: 'other' });
  const missing = { GEARMESH_CONFIG: join(tmpdir(), 'gearmesh-no-such-file.yaml') };
  const { code } = await gearmesh(['server', '--check'], { environment: missing });
  return [
    ...(code === 0 ? [] : ['GEARMESH_CONFIG']),
    ...(all === '' ? [] : ['GEARMESH_ENDPOINT']),
    ...(all === other ? [] : ['GEARMESH_NAMESPACE']),
  ];
}

async function workEnvironment(endpoint: string): Promise<readonly string[]> {
  const stop = new AbortController();
  const print = 'Object.keys(process.env).filter((name) => name.startsWith("GEARMESH_")).sort().join()';
  const work = gearmesh(
    ['work', 'environment', '--endpoint', endpoint, '--quiet', '--', process.execPath, '-p', print],
    { signal: stop.signal },
  );
  const { out } = await gearmesh(['submit', 'environment', '', '--wait', '--endpoint', endpoint]);
  stop.abort();
  await work;
  return out.trim().split(',');
}

/** Reads the served paths from the response to an unknown path, which lists them. */
async function paths(http: string): Promise<readonly string[]> {
  const text = await (await fetch(`http://${http}/unknown`)).text();
  return [...text.matchAll(/^ +(\/\w+)/gm)].map((match) => match[1]!);
}

function fixedLabels(exposition: string): Observed['labelValues'] {
  const found: Record<string, Record<string, string[]>> = {};
  for (const [, name, labels] of exposition.matchAll(/^(gearmesh_\w+)\{(.*)\} /gm)) {
    for (const [, label, value] of labels!.matchAll(/(\w+)="([^"]*)"/g)) {
      if (!FIXED_LABELS.has(label!)) continue;
      const values = found[name!]?.[label!] ?? [];
      if (!values.includes(value!)) values.push(value!);
      found[name!] = { ...found[name!], [label!]: values };
    }
  }
  return found;
}
