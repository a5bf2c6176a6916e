import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import type { Worker } from '../../src/sdk/worker/index.js';
import { RawGearman } from '../support/gearman.js';
import { Gearmand, gearmandMissing } from '../support/gearmand.js';
import { startWorker } from '../support/jobs.js';
import { freeDevPort, freePorts } from '../support/ports.js';
import { RealCluster } from '../support/real-cluster.js';
import { ENTRY, ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { ShellLine, type ShellResult } from '../support/shell.js';
import { codeBlocks, commandExamples, section, shellCommands } from '../support/shell-examples.js';
import { byTier } from '../support/tier.js';

/**
 * Goal: every published example works as printed. This test runs the examples of `--help` and docs/reference/cli.md, all commands
 * and programs of README.md, and the examples in TypeScript and shell against a cluster of real nodes. The addresses and ids in the examples are
 * replaced by those of that cluster. The commands in `REPLACEMENTS` are changed or skipped.
 */
const SHOWN_ID = '01JZ0000000000000000000000';
const SHOWN_ADDRESSES = ['127.0.0.1:7730', '127.0.0.1:7740', '127.0.0.1:7750'];
const ULID = /^[0-9A-HJKMNP-TV-Z]{26}$/;
const BENCH_DIVISOR = byTier(10, 1);
const README = readFileSync(join(ROOT, 'README.md'), 'utf8');

/** Commands that cannot run here as printed: a pattern, the command that runs instead ('': none), and the reason. */
const REPLACEMENTS: readonly (readonly [line: RegExp, instead: (line: string) => string, why: string])[] = [
  [/^npm ci && npm test$/, () => '', 'it takes minutes, and .ci/run runs the same command'],
  [
    /^npm ci && npm start$/,
    () => 'npm start -- --base-port PORT',
    'npm ci would replace the packages that this test uses',
  ],
  [/^npm pack$|^npm install/, () => '', 'test/integration/install runs these commands outside the checkout'],
  [/10\.0\.0\.1/, (line) => `${line} --check`, 'this machine does not have these addresses'],
  [
    /^gearmesh dev/,
    (line) => line.replace(/dev( --nodes \d)/, 'dev$1 --base-port PORT'),
    'the default ports may be in use',
  ],
  [
    /10\.0\.0\.9:4730/,
    (line) => (gearmand === null ? '' : line.replace('10.0.0.9:4730', gearmand.address)),
    'the test uses a local gearmand, if it is installed',
  ],
  [
    /cluster recover/,
    () => '',
    'the command needs the loss of a majority of the disks; test/fault/recover.test.ts runs it',
  ],
  [/^gearmesh agent/, () => '', 'test/agent/install.test.ts runs these commands as root'],
  [
    /gearmesh import (crontab|supervisord)/,
    () => '',
    'test/agent/import.test.ts runs these commands as root',
  ],
  [/^gearmesh outbox (relay|status)/, () => '', 'test/integration/outbox.test.ts runs them with a database'],
  [/&& systemctl/, (line) => line.replace(/ && systemctl.*/, ''), 'the test has no service manager'],
  [
    /^gearmesh bench/,
    (line) => line.replace(/--jobs (\d+)/, (_, jobs) => `--jobs ${jobs / BENCH_DIVISOR}`),
    'only the long tier has the time for all jobs',
  ],
  [/completion zsh/, () => 'gearmesh completion zsh', 'zsh may not be installed'],
];

/** Expected behaviour of a command. Every command must end with exit code 0. */
interface Expected {
  readonly stdout?: RegExp;
  /**
   * For a command that runs until it is stopped. Once its standard output or standard error matches, the test calls `meanwhile`
   * and then stops the command.
   */
  readonly until?: RegExp;
  /** Runs while the command is running. */
  readonly meanwhile?: () => Promise<void>;
  /** Runs before the command. May return the id that replaces the one in the example. */
  readonly before?: () => Promise<string | undefined>;
}

async function poller(): Promise<undefined> {
  await fetch(`http://${cluster.nodes[0]!.http}/v1/lease?function=idle&worker=web-3-4711`, {
    method: 'POST',
  });
}

/** Null if gearmand is not installed. */
let gearmand: Gearmand | null = null;
let cluster: RealCluster;
/** Cluster for the examples of access control, which run as its administrator. */
let secure: SecureCluster;
let client: Client;
let worker: Worker;
let directory: string;
let basePort: number;

const result = async (fn: string, payload: string): Promise<string> => {
  return await (await client.run(fn, payload, { resultRetentionMs: 600_000 }).result).text();
};
/** Expectation for a command that starts a worker: a job with this payload gets a result that matches `gives`. */
const working = (fn: string, payload: string, gives: RegExp): Expected => ({
  until: /session opened/,
  meanwhile: async () => expect(await result(fn, payload)).toMatch(gives),
});
const endedJob = async (): Promise<string> => {
  return (await client.run('reverse', 'abc', { resultRetentionMs: 600_000 }).result).jobId;
};
const waitingJob = async (): Promise<string> => (await client.submit('unserved', 'abc')).jobId;
const delayedJob = async (): Promise<undefined> => {
  await client.submit('reverse', 'later', { delayMs: 3_600_000 });
  return undefined;
};
const oldReport = async (): Promise<undefined> => {
  await client.cancel((await client.submit('old-report', 'abc')).jobId);
  return undefined;
};
const cancelledJob = async (): Promise<string> => {
  const id = await waitingJob();
  await client.cancel(id);
  return id;
};
const failedJob = async (): Promise<string> => {
  const { jobId } = await client.submit('failing', 'abc', { retry: { maxAttempts: 1 } });
  await expect(client.watch(jobId).result).rejects.toThrow('no route');
  return jobId;
};
/** Creates a schedule for Mondays at 06:00. Returns its id. */
const schedule = async (): Promise<string> => {
  const calendar = { minute: 0, hour: 6, dayOfWeek: 'mon' };
  return (await client.schedules.create(calendar, 'report', 'the report')).scheduleId;
};
/** Creates an open group, or returns the existing one. */
const album = async (): Promise<undefined> => void (await client.groups.create({ id: 'album-7' }));
const sharedLimit = async (): Promise<undefined> =>
  void (await client.limits.set('llm', { functions: ['summarise'], running: 20 }));
/** Ends the group, and cancels the jobs that wait for it. */
const endedAlbum = async (): Promise<undefined> => {
  await album();
  await client.cancelMany({ function: 'notify' });
  await client.groups.close('album-7');
  return undefined;
};
/** Restarts the node n3 with an empty disk. */
const wipe = async (): Promise<undefined> => {
  const node = cluster.node('n3');
  await node.end('SIGKILL');
  rmSync(node.directory, { recursive: true });
  node.start();
  await node.logged(['the data directory is empty and the cluster exists: waiting to be added']);
  return undefined;
};

const startJoiners = async (): Promise<undefined> => {
  const others = await RealCluster.prepare({
    nodes: 5,
    flags: ['--join', '--peers', `n1=${cluster.node('n1').peer}`],
  });
  cluster.onRemove(() => others.remove());
  for (const name of ['n4', 'n5']) others.node(name).start();
  return undefined;
};

/** Submits jobs to the gearmand, for the functions in the examples. */
const fillGearmand = async (): Promise<undefined> => {
  if (gearmand === null) return undefined;
  const raw = await RawGearman.open(gearmand.address);
  for (const fn of ['resize', 'mail', 'other']) await raw.submit('SUBMIT_JOB_BG', fn, '', 'x');
  raw.end();
  return undefined;
};

/** Only the lines that npm prints may precede the address of the dashboard. */
const READY =
  /^(\n|> .*\n)*Dashboard: http:\/\/127\.0\.0\.1:\d+\/\n\nThe cluster is ready[\s\S]*gearmesh status/;
const DEMO = {
  stdout:
    /!dlroW olleH[\s\S]*olleH !dlroW[\s\S]* ms until the next job[\s\S]*1001 of 1001 jobs have succeeded/,
};

const COMMANDS: Readonly<Record<string, Expected>> = {
  'gearmesh dev --nodes 3': { until: READY },
  "gearmesh submit reverse 'Hello World!' --wait": { stdout: /^!dlroW olleH$/ },
  'gearmesh work reverse -- rev': working('reverse', 'abc', /^cba$/),
  'gearmesh server --data-dir .gearmesh/n1': { until: /leader\.changed/ },
  'gearmesh server --id n1 --data-dir /var/lib/gearmesh --insecure \\\n    --listen-grpc 10.0.0.1:7730 --listen-peer 10.0.0.1:7731 --listen-http 10.0.0.1:7732 \\\n    --peers n1=10.0.0.1:7731,n2=10.0.0.2:7731,n3=10.0.0.3:7731':
    { stdout: /settings are valid/ },
  'gearmesh server --data-dir .gearmesh/n1 --log-level debug --check': { stdout: /settings are valid/ },
  'gearmesh dev --nodes 3 --data-dir .gearmesh/dev': { until: READY },
  'gearmesh dev --nodes 3 --base-port 17730 --json': { until: /^\{"ready":true,.*"leader":"n\d"\}\n$/ },
  'gearmesh dev --nodes 1 -- --log-level debug': { until: READY },
  'gearmesh demo': DEMO,
  'gearmesh agent --config agent.yaml': {},
  'gearmesh agent check --config agent.yaml': {},
  'gearmesh agent status': {},
  'gearmesh agent reload': {},
  'gearmesh agent update': {},
  'gearmesh agent start mailer': {},
  'gearmesh agent stop mailer': {},
  'gearmesh agent restart mailer': {},
  'gearmesh agent schema': {},
  "echo 'Hello World!' | gearmesh submit reverse": { stdout: ULID },
  'gearmesh submit reverse "later" --delay 1h --priority low': { stdout: ULID },
  'gearmesh submit reverse "once" --unique once --json': { stdout: /^\{"job_id":".*"disposition":"created"/ },
  'gearmesh work checksum --concurrency 4 -- sha256sum': working('checksum', 'abc', /^ba7816bf[0-9a-f]{56} /),
  'gearmesh work greet -- sh -c \'echo "Hello $(cat), attempt $GEARMESH_ATTEMPT"\'': working(
    'greet',
    'Ada',
    /^Hello Ada, attempt 1\n$/,
  ),
  'gearmesh status': { stdout: /leader n\d[\s\S]*reverse/ },
  'gearmesh top': { stdout: /3 of 3 online[\s\S]*\nreverse / },
  'gearmesh top --sort failed --json': { stdout: /^\{"summary":".*"function":"reverse"/ },
  'gearmesh status --watch': { until: /leader n\d[\s\S]*leader n\d/ },
  'gearmesh status --eventual': { stdout: /leader n\d[\s\S]*reverse/ },
  'gearmesh status --json': { stdout: /^\{.*"leader":"n\d".*"queues":\[\{/ },
  'gearmesh jobs list --function reverse --state failed': { stdout: /^id +function/ },
  [`gearmesh jobs get ${SHOWN_ID}`]: { before: endedJob, stdout: /succeeded/ },
  'gearmesh jobs list': { stdout: /reverse +succeeded/ },
  'gearmesh jobs list --function reverse --state queued,running --limit 10': { stdout: /^id +function/ },
  'gearmesh jobs list --json': { stdout: /^\{"jobs":\[\{.*"more":false\}$/ },
  'gearmesh jobs list --json --order newest --limit 1': { stdout: /^\{"jobs":\[\{.*"more":(true|false)\}$/ },
  [`gearmesh jobs get ${SHOWN_ID} --result`]: { before: endedJob, stdout: /^cba$/ },
  [`gearmesh jobs explain ${SHOWN_ID}`]: { before: waitingJob, stdout: /no worker offers/ },
  [`gearmesh jobs watch ${SHOWN_ID}`]: { before: endedJob, stdout: /^cba$/ },
  [`gearmesh jobs cancel ${SHOWN_ID} --reason "no longer needed"`]: { before: waitingJob },
  'gearmesh jobs cancel --function reverse --state scheduled': {
    stdout: /^\d+ jobs? cancelled or asked to stop$/,
  },
  [`gearmesh jobs retry ${SHOWN_ID}`]: { before: cancelledJob },
  'gearmesh jobs retry --state scheduled': { stdout: /^\d+ jobs? queued again/ },
  'gearmesh jobs retry --function reverse --state failed': { stdout: /^\d+ jobs? queued again$/ },
  "gearmesh jobs retry --signature 'Error: connect ECONNREFUSED *' --since 12h --dry-run": {
    stdout: /^0 jobs would be queued again$/,
  },
  'gearmesh jobs list --key acme --since yesterday --until today': { stdout: /^id +function/ },
  'gearmesh jobs failures': { before: failedJob, stdout: /^failing: Error: no route\n +jobs +1 / },
  [`gearmesh jobs update ${SHOWN_ID} --now`]: { before: waitingJob, stdout: ULID },
  [`gearmesh jobs update ${SHOWN_ID} 'corrected' --priority high`]: { before: waitingJob, stdout: ULID },
  [`gearmesh jobs signal ${SHOWN_ID} approval true`]: { before: waitingJob },
  [`gearmesh jobs send ${SHOWN_ID} bid 120`]: { before: waitingJob },
  "gearmesh jobs send-or-start assistant ada chat '\"hello\"' --input '[]'": { stdout: ULID },
  [`gearmesh jobs acknowledge ${SHOWN_ID}`]: { before: failedJob, stdout: ULID },
  'gearmesh jobs acknowledge --state failed': { before: failedJob, stdout: /^[1-9] jobs? acknowledged$/ },
  [`gearmesh jobs delete ${SHOWN_ID}`]: { before: endedJob },
  'gearmesh jobs delete --state failed --until 7d --yes': { stdout: /^0 jobs deleted$/ },
  'gearmesh jobs move --function mail.sned --to mail.send': {
    before: async () => (await client.submit('mail.sned', '')).jobId,
    stdout: /^1 job moved$/,
  },
  'gearmesh jobs export --after start --no-content': { stdout: /^(\{.*"cursor":".+"\}\n?)*$/ },
  'gearmesh jobs export --state failed': { stdout: /^(\{.*\}\n?)*$/ },
  'gearmesh jobs export --state failed | gearmesh jobs import - --function reverse --dry-run': {
    stdout: /^\d+ jobs? would be submitted/,
  },
  'gearmesh submit index "version 2" --unique doc-7 --debounce 30s --debounce-max 5m': { stdout: ULID },
  'gearmesh submit notify "album ready" --after group:album-7': { before: album, stdout: ULID },
  'gearmesh groups list': { before: album, stdout: /^album-7 +open /m },
  'gearmesh groups get album-7': { before: album, stdout: /^id +album-7\n/ },
  'gearmesh groups list --state failed --json': { stdout: /^\{"groups":\[\],"more":false\}$/ },
  'gearmesh groups get album-7 --mermaid': { before: album, stdout: /^flowchart LR\n/ },
  'gearmesh groups wait album-7 --timeout 10m': { before: endedAlbum, stdout: /^album-7: succeeded/ },
  'gearmesh groups create --id album-8 --keep': { stdout: /^album-8$/ },
  'gearmesh groups close album-7': { before: album, stdout: /^album-7: succeeded/ },
  'gearmesh groups cancel album-7 --yes': {
    before: () =>
      endedAlbum()
        .then(() => client.groups.delete('album-7'))
        .then(album),
    stdout: /^album-7: cancelled/,
  },
  'gearmesh groups delete album-7 --yes': { before: endedAlbum, stdout: /^album-7: deleted$/ },
  'gearmesh queues list': { stdout: /reverse/ },
  'gearmesh queues pause reverse': {},
  'gearmesh queues get reverse': { stdout: /^function +reverse\n[\s\S]*defaults +none/ },
  'gearmesh queues defaults mail --retry-for 2d --backoff-max 1h --create': {
    stdout: /retried for about 2 days/,
  },
  'gearmesh queues defaults mail --run-timeout 30s --backoff-max none': {
    stdout: /backoff-max +5m +cluster[\s\S]*run-timeout +30s +function/,
  },
  'gearmesh queues limit sync --running 200 --key-running 5 --key-rate 100/min --create': {
    stdout: /all jobs +200 running\neach key +5 running, 100 starts per 1m\n/,
  },
  'gearmesh queues keys sync --sort oldest': {
    before: async () => (await client.submit('sync', '', { key: 'acme' })).jobId,
    stdout: /^acme +1 /m,
  },
  'gearmesh queues key sync acme --weight 3 --pause 10m': { stdout: /weight +3\npause ends / },
  'gearmesh queues list --all-namespaces --json': { stdout: /^\{"queues":\[\{.*"function":"reverse"/ },
  'gearmesh queues resume reverse': {},
  'gearmesh limits list': { before: sharedLimit, stdout: /^llm /m },
  'gearmesh limits set llm summarise translate --cost 190000 --per 1m --create': { stdout: /190,?000/ },
  'gearmesh workers list': { before: poller, stdout: /^web-3-4711 +web-3 /m },
  'gearmesh workers list --all-namespaces --json': { before: poller, stdout: /"host":"web-3"/ },
  'gearmesh workers drain web-3 --wait --timeout 10m': { before: poller, stdout: /drained with its host/ },
  'gearmesh workers resume web-3': { before: poller, stdout: / connected / },
  'gearmesh namespaces list': {},
  'gearmesh namespaces limit ml --jobs 1000000 --bytes 20GiB --functions 500 --running 200': {
    stdout: /0 of 200$/m,
  },
  'gearmesh namespaces limit ml --running none': {},
  'gearmesh limits delete llm': { before: sharedLimit },
  'gearmesh queues resume --restored': { stdout: /^0 queues resumed$/ },
  'gearmesh queues purge reverse': { before: delayedJob, stdout: /^reverse: [1-9]\d* jobs? deleted$/ },
  'gearmesh queues purge reverse --state failed': { stdout: /0/ },
  'gearmesh queues drop old-report': {
    before: oldReport,
    stdout: /^old-report: deleted, with 1 ended job$/,
  },
  'gearmesh schedules list': { before: schedule, stdout: /report +0 6 \* \* mon / },
  'gearmesh schedules list --all-namespaces --json': { stdout: /^\{"schedules":\[\{.*"more":false\}$/ },
  [`gearmesh schedules get ${SHOWN_ID}`]: { before: schedule, stdout: /payload +the report/ },
  [`gearmesh schedules delete ${SHOWN_ID}`]: { before: schedule, stdout: ULID },
  'gearmesh schedules apply schedules.yaml --dry-run': {
    before: async () =>
      void copyFileSync(join(ROOT, 'examples/schedules.yaml'), join(directory, 'schedules.yaml')),
    stdout: /^created +nightly-report\n.*\nshop: 2 created, .*dry run/,
  },
  "gearmesh schedules preview --cron '0 9 LW * *' --zone Europe/Berlin --count 5": {
    stdout: /UTC(\n[MTWF].*T09:00:00\+0[12]:00 .*){5}$/,
  },
  "gearmesh schedules create report --cron '30 2 * * MON-FRI' --zone Europe/Berlin": { stdout: ULID },
  [`gearmesh schedules update ${SHOWN_ID} --cron '0 3 * * MON-FRI'`]: {
    before: schedule,
    stdout: /: updated$/,
  },
  [`gearmesh schedules pause ${SHOWN_ID}`]: { before: schedule, stdout: /: paused$/ },
  [`gearmesh schedules resume ${SHOWN_ID}`]: { before: schedule, stdout: /: resumed$/ },
  [`gearmesh schedules trigger ${SHOWN_ID}`]: { before: schedule, stdout: ULID },
  [`gearmesh schedules backfill ${SHOWN_ID} --from 2025-05-01 --to 2025-05-31`]: {
    before: schedule,
    stdout: /backfill of 4 jobs accepted$/,
  },
  'gearmesh apply teams.yaml --prune': {
    before: async () => void writeFileSync(join(directory, 'teams.yaml'), 'set: teams\nnamespaces: {}\n'),
    stdout: /^teams: no differences$/,
  },
  'gearmesh export teams': { stdout: /^set: teams\n/ },
  'gearmesh outbox schema': { stdout: /^CREATE TABLE IF NOT EXISTS gearmesh_outbox / },
  'gearmesh outbox schema --table shop.outbox': { stdout: /^CREATE TABLE IF NOT EXISTS shop\.outbox / },
  'gearmesh outbox relay': {},
  'gearmesh outbox status': {},
  'gearmesh doctor': { stdout: /^ok +leader +n\d/m },
  'gearmesh doctor --json': { stdout: /^\{"ok":true,"findings"/ },
  'gearmesh backup create --to backups': { stdout: /^backed up \d+ jobs? as of / },
  'gearmesh backup create --to backups --json': { stdout: /^\{"name":"bases\/.*"jobs":\d+/ },
  'gearmesh backup follow --to backups': { until: /following the log/ },
  'gearmesh backup list backups': { stdout: /^can restore /m },
  'gearmesh backup verify backups': { stdout: /^verified \d bases/ },
  'gearmesh backup prune backups --keep 30d': { stdout: /^deleted 0 bases/ },
  'gearmesh backup restore backups --data-dir restored --id n1': { stdout: /^restored \d+ jobs? as of / },
  'gearmesh cluster status': { stdout: /leader n\d/ },
  'gearmesh cluster transfer n2': { stdout: /n2/ },
  'gearmesh cluster status --endpoint 127.0.0.1:7740 --eventual --json': { stdout: /^\{"cluster":"test"/ },
  'gearmesh cluster transfer': { stdout: /leader n[13]/ },
  'gearmesh cluster add n4 n5': { before: startJoiners, stdout: /^added n4, n5$/ },
  'gearmesh cluster remove n4 n5': { stdout: /^removed n4, n5$/ },
  'gearmesh cluster promote n2': { stdout: /^n2 is a voter$/ },
  'gearmesh cluster replace n3': { before: wipe, stdout: /n3 is a voter/ },
  'gearmesh cluster can-restart n2': { stdout: /^n2 can be restarted now: 2 of 3 voters remain/ },
  'gearmesh cluster can-restart n2 --timeout 10min && systemctl restart gearmesh': { stdout: /^n2 can be/ },
  'gearmesh jobs erase --key c42 --yes': { stdout: /^0 jobs deleted\nerased on n1, n2, n3/ },
  'gearmesh cluster erase': { stdout: /^erased on n1, n2, n3/ },
  'gearmesh cluster upgrade': { stdout: /^the cluster uses feature level \d/ },
  'gearmesh cluster settings get': {
    stdout: /^setting +value +default[\s\S]*jobs\.retention-ms +\w+ +1d\n/,
  },
  'gearmesh cluster settings get jobs.retention-ms': { stdout: /^\d+[md]$/ },
  'gearmesh cluster settings set limits.jobs-max=5000000': {
    stdout: /^limits.jobs-max is 5000000, was \d+$/,
  },
  'gearmesh cluster settings set jobs.retention-ms=10min limits.jobs-max=5000000': {
    stdout: /^jobs\.retention-ms is 10m, was \w+\nlimits.jobs-max is 5000000, was \d+$/,
  },
  'gearmesh cluster recover n1': {},
  'gearmesh cluster recover n1 --yes': {},
  'gearmesh access secret secrets/admin.token': { stdout: /^wrote an administrator token/ },
  'gearmesh access token create shop --role submitter': { stdout: /^gm_\S+$/ },
  'gearmesh access token create mailer --role worker --function mail --out mailer.token': { stdout: /^$/ },
  'gearmesh access token rotate mailer --out mailer.token': { stdout: /^$/ },
  'gearmesh access token revoke shop': { stdout: /^token:shop is revoked$/ },
  'gearmesh access token list': { stdout: /^mailer /m },
  'gearmesh access token list --json': { stdout: /^\{"tokens":\[\{"name":"mailer"/ },
  "gearmesh access grant cert:billing worker --function 'invoice-*'": { stdout: /now has the role worker/ },
  "gearmesh access grant group:support viewer -n '*'": { stdout: /in all namespaces$/ },
  "gearmesh access ungrant cert:billing worker --function 'invoice-*'": { stdout: /no longer has/ },
  'gearmesh access grants': { stdout: /token:mailer +worker +default +mail/ },
  'gearmesh access grants group:support --json': { stdout: /^\{"grants":\[\{"principal":"group:support"/ },
  'gearmesh access enforce on': { stdout: /^all nodes reject/ },
  'gearmesh access whoami': { stdout: /^principal +admin/ },
  'gearmesh access audit --json > audit.jsonl': {},
  'gearmesh access audit --after 2 --follow': { until: /^3 .*token\.create/ },
  'gearmesh access audit verify audit.jsonl': { stdout: /^verified records 1 to \d+/ },
  'gearmesh whoami': { stdout: /^principal +admin/ },
  'gearmesh certs create pki --node n1=n1.example.org --node n2=n2.example.org --client billing': {
    stdout: /cert:billing/,
  },
  'gearmesh certs create pki --node n1=n1.example.org --days 90 --renew': { stdout: /n1\.crt/ },
  'gearmesh certs show pki/billing.crt': { stdout: /principal +cert:billing/ },
  'gearmesh import gearmand --from 10.0.0.9:4730': { before: fillGearmand, stdout: /^3 jobs imported/ },
  'gearmesh import gearmand --from 10.0.0.9:4730 --dry-run': {
    before: fillGearmand,
    stdout: /FUNCTION[\s\S]*resize +1 /,
  },
  'gearmesh import gearmand --from 10.0.0.9:4730 --function resize --function mail': {
    stdout: /^2 jobs imported/,
  },
  'gearmesh import gearmand --from 10.0.0.9:4730 --follow': { before: fillGearmand, until: /4 imported/ },
  'gearmesh import crontab /etc/crontab /etc/cron.d --dry-run': {},
  'crontab -l -u www-data | gearmesh import crontab - --user www-data --paused': {},
  'gearmesh import supervisord /etc/supervisor/supervisord.conf --dry-run': {},
  'gearmesh bench --jobs 10000': {
    stdout: new RegExp(`${10_000 / BENCH_DIVISOR} jobs accepted[\\s\\S]*p50`),
  },
  'gearmesh bench --jobs 1000 --in-flight 1 --json': {
    stdout: new RegExp(`^\\{"jobs":${1_000 / BENCH_DIVISOR},.*"latency_ms":\\{"p50"`),
  },
  'source <(gearmesh completion bash)': {},
  'source <(gearmesh completion zsh)': { stdout: /bashcompinit/ },
  'gearmesh completion fish > ~/.config/fish/completions/gearmesh.fish': {},
  'gearmesh version': { stdout: /^gearmesh \d+\.\d+\.\d+(-dev)? on Node\.js \d+/ },
  'gearmesh version --json': { stdout: /^\{"version":".*","node":".*"\}$/ },
};

const README_COMMANDS: Readonly<Record<string, Expected>> = {
  'npm ci && npm start': { until: READY },
  'npx gearmesh work reverse -- rev': working('reverse', 'abc', /^cba$/),
  "npx gearmesh submit reverse 'Hello World!' --wait": { stdout: /^!dlroW olleH$/ },
  'npx gearmesh status': { stdout: /leader n\d[\s\S]*reverse/ },
  'npx gearmesh jobs list': { stdout: /reverse +succeeded/ },
  [`export GEARMESH_ENDPOINT=${SHOWN_ADDRESSES.join(',')}`]: {},
  'npm pack': {},
  'npm install /path/to/gearmesh-0.9.0.tgz': {},
  'npm run demo': DEMO,
  'npm ci && npm test': {},
};

/** Replaces addresses, ports and ids of an example by those of this cluster. */
function localize(text: string, id = SHOWN_ID): string {
  let replaced = text
    .replaceAll(SHOWN_ID, id)
    .replaceAll(/--base-port (17730|PORT)/g, `--base-port ${basePort}`);
  for (const [i, address] of SHOWN_ADDRESSES.entries()) {
    replaced = replaced.replaceAll(address, cluster.nodes[i]!.grpc);
  }
  return replaced;
}

async function environment(): Promise<Record<string, string>> {
  const ports = await freePorts(3);
  return {
    PATH: `${join(directory, 'bin')}:${process.env.PATH}`,
    HOME: directory,
    GEARMESH_ENDPOINT: cluster.endpoints.join(','),
    // Free ports for the examples of `gearmesh server` that have no `--listen-…` flags.
    GEARMESH_LISTEN_GRPC: `127.0.0.1:${ports[0]}`,
    GEARMESH_LISTEN_PEER: `127.0.0.1:${ports[1]}`,
    GEARMESH_LISTEN_HTTP: `127.0.0.1:${ports[2]}`,
  };
}

async function run(line: string, cwd: string, expected: Expected): Promise<void> {
  const other = REPLACEMENTS.find(([pattern]) => pattern.test(line));
  const instead = other === undefined ? line : other[1](line);
  if (instead === '') return;
  const id = await expected.before?.();
  const variables = await environment();
  if (/^gearmesh (access|whoami|apply|export)/.test(line)) {
    variables.GEARMESH_ENDPOINT = secure.cluster.endpoints.join(',');
    variables.GEARMESH_TLS_CA = secure.ca.certFile;
    variables.GEARMESH_TOKEN_FILE = secure.adminTokenFile;
  }
  const shell = new ShellLine(localize(instead, id), { cwd, environment: variables });
  let done: ShellResult;
  if (expected.until === undefined) {
    done = await shell.ended;
  } else {
    try {
      await shell.printed(expected.until);
      await expected.meanwhile?.();
    } finally {
      done = await shell.stop();
    }
  }
  // npm passes the signal on. Once its child process has exited cleanly, npm ends by the same signal.
  const byNpm = expected.until !== undefined && /^npm|^npx/.test(line) && done.signal === 'SIGINT';
  expect(byNpm ? 0 : done.code, `${done.stdout}\n${done.stderr}`).toBe(0);
  if (expected.stdout !== undefined) expect(done.stdout.trim()).toMatch(expected.stdout);
}

beforeAll(async () => {
  cluster = await RealCluster.start();
  secure = await SecureCluster.start({ nodes: 1 });
  client = cluster.client();
  if (gearmandMissing() === '') gearmand = await Gearmand.start();
  worker = await startWorker(cluster, 'reverse');
  worker.handle('failing', () => Promise.reject(new Error('no route')));
  await result('reverse', 'the first');
  basePort = await freeDevPort(3);
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-examples-'));
  mkdirSync(join(directory, 'bin'));
  mkdirSync(join(directory, '.config/fish/completions'), { recursive: true });
  const shim = join(directory, 'bin/gearmesh');
  writeFileSync(shim, `#!/bin/sh\nexec '${process.execPath}' '${ENTRY}' "$@"\n`);
  chmodSync(shim, 0o755);
});

afterAll(async () => {
  await worker.stop();
  await client.close();
  await gearmand?.stop();
  await cluster.remove();
  await secure.remove();
  rmSync(directory, { recursive: true, force: true });
});

describe('the examples of the command line', async () => {
  const lines = await commandExamples();

  it('include those of docs/reference/cli.md, and this test has an expectation for each', () => {
    const page = shellCommands(readFileSync(join(ROOT, 'docs/reference/cli.md'), 'utf8'));
    expect(lines).toEqual(expect.arrayContaining(page));
    expect(new Set(Object.keys(COMMANDS))).toEqual(new Set(lines));
  });

  it.each(lines)('%s', (line) => run(line, directory, COMMANDS[line]!));
});

describe('README.md', () => {
  // security.test.ts runs the omitted section.
  const lines = shellCommands(README.replace(section(README, 'A secure cluster'), ''));

  it('contains exactly the commands for which this test has an expectation', () => {
    expect(new Set(Object.keys(README_COMMANDS))).toEqual(new Set(lines));
  });

  it.each(lines)('%s', (line) => run(line, ROOT, README_COMMANDS[line]!));

  it('names scripts that exist', () => {
    const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
      scripts: Record<string, string>;
    };
    const code = [...lines, ...README.match(/(?<=`)[^`\n]+(?=`)/g)!].join('\n');
    const named = [...code.matchAll(/npm (?:run )?([a-z:]+)/g)].map((match) => match[1]!);
    expect(named).toEqual(expect.arrayContaining(['start', 'bench', 'sim']));
    expect([...Object.keys(scripts), 'ci', 'install', 'pack']).toEqual(expect.arrayContaining(named));
  });

  describe('TypeScript code in README.md', () => {
    let folder: string;
    beforeAll(() => {
      // The folder is inside the package, so that programs can import the package by its name.
      mkdirSync(join(ROOT, 'build'), { recursive: true });
      folder = mkdtempSync(join(ROOT, 'build/readme-'));
    });
    afterAll(() => rmSync(folder, { recursive: true, force: true }));

    it('compiles and prints the expected output', async () => {
      const blocks = codeBlocks(README, 'ts');
      expect(blocks.length).toBeGreaterThan(0);
      for (const [i, block] of blocks.entries()) writeFileSync(join(folder, `${i}.ts`), localize(block));
      const settings = {
        extends: '../../tsconfig.json',
        compilerOptions: { rootDir: '../..' },
        include: ['*.ts'],
      };
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(settings));
      const tsc = join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc');
      const checked = spawnSync(process.execPath, [tsc, '--noEmit', '-p', folder], { encoding: 'utf8' });
      expect(checked.stdout).toBe('');
      expect(checked.status).toBe(0);
      const printed: string[] = [];
      for (const [i, block] of blocks.entries()) {
        const program = join(folder, `${i}.mjs`);
        writeFileSync(program, transformSync(localize(block), { loader: 'ts', format: 'esm' }).code);
        const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join(',') };
        const done = await new ShellLine(`node ${program}`, { cwd: ROOT, environment }).ended;
        expect(done.code, done.stderr).toBe(0);
        printed.push(done.stdout);
      }
      expect(printed.join('')).toMatch(/^Hello Ada! \(attempt 1\)\nHello Grace! \(attempt 1\)\n$/);
    });
  });
});

describe('examples/', () => {
  const start = async (line: string): Promise<ShellLine> => {
    return new ShellLine(line, { cwd: ROOT, environment: await environment() });
  };

  it('contains a worker, a foreground client and a background client that work together', async () => {
    const serving = await start('node dist/examples/worker.js');
    await serving.printed(/session opened/);
    const foreground = await (await start('node dist/examples/foreground.js')).ended;
    expect(foreground.code, foreground.stderr).toBe(0);
    expect(foreground.stdout).toMatch(/^accepted as [0-9A-Z]{26}/);
    expect(foreground.stdout).toMatch(/\d+ %, \d+ found/);
    expect(foreground.stdout).toMatch(/78498 primes below 1000000/);
    expect(foreground.stdout).toMatch(/failed as expected: .*BAD_INPUT/);
    const background = await (await start('node dist/examples/background.js')).ended;
    expect(background.code, background.stderr).toBe(0);
    expect(background.stdout).toMatch(/20 jobs accepted\nthe long one: created, then coalesced\n/);
    expect(background.stdout).toMatch(
      /in an hour: scheduled\nthe long one is cancelled\n20 jobs done; .* 2262 primes/,
    );
    const { code, stdout } = await serving.stop();
    expect(code).toBe(0);
    expect(stdout).toMatch(/session closed/);
  });

  it('contains a document pipeline that continues after a restart of its worker', async () => {
    const line = 'REMINDER_MS=1 node dist/examples/documents.js';
    const first = await start(line);
    const submit = /gearmesh submit .*/.exec(readFileSync(join(ROOT, 'examples/documents.ts'), 'utf8'))![0];
    const id = (await (await start(submit)).ended).stdout.trim();
    await first.printed(/reminder: "Sales rose." still waits/);
    const approve = /gearmesh jobs signal .*/.exec((await first.stop()).stdout)![0];
    expect((await (await start(approve)).ended).code).toBe(0);
    const second = await start(line);
    expect(await (await client.watch(id).result).json()).toBe('published');
    expect((await second.stop()).stdout).toBe('published: Sales rose. We hire.\n');
    expect((await client.queues.get('page.summarise')).totals.started).toBe(2);
  });

  it('contains a shell worker that counts words', async () => {
    const serving = await start('gearmesh work words --concurrency 2 -- sh examples/shell/words.sh');
    await serving.printed(/session opened/);
    expect(await result('words', 'The cat and the hat')).toBe('2 the\n1 and\n1 cat\n1 hat\n');
    await expect(client.run('words', ' ').result).rejects.toThrow('the payload contains no words');
    expect((await serving.stop()).code).toBe(0);
  });
});
