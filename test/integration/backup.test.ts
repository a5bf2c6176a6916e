/** Goal: a backup of a real node restores everything, and a store that cannot be trusted restores nothing. */
import { randomBytes } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ReadLogResponse } from '../../proto/gen/gearmesh/v1/backup.js';
import type { Client } from '../../src/sdk/client/index.js';
import { Archive } from '../../src/tools/backup/archive.js';
import { readCatalog } from '../../src/tools/backup/catalog.js';
import { FolderStore } from '../../src/tools/backup/folder-store.js';
import { rangeOfLog } from '../../src/tools/backup/names.js';
import { Replay } from '../../src/tools/backup/replay.js';
import {
  backup,
  backupJson,
  filesIn,
  payloadsOf,
  sha256,
  startRestored,
  untilStored,
} from '../support/backups.js';
import { CliProcess } from '../support/cli.js';
import { submitMany } from '../support/jobs.js';
import { RealCluster } from '../support/real-cluster.js';
import { LAST_RELEASE, LEVELS, unpackProgram } from '../support/releases/recorded.js';
import { ENTRY } from '../support/root.js';
import { NO_SEAWEED, Seaweed } from '../support/seaweed.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const folder = mkdtempSync(join(tmpdir(), 'gearmesh-backups-'));
const at = (name: string): string => join(folder, name);
const KEY = randomBytes(32);
const ADMIN = randomBytes(32).toString('hex');
const withKey = (store: string): string[] => [store, '--key-file', at('key')];
const SECURED = { flags: ['--admin-token-file', at('admin'), '--insecure'] };
const LARGE_BYTES = 600 * 1024;

writeFileSync(at('key'), KEY.toString('hex'));
writeFileSync(at('admin'), ADMIN);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Returns a client, and removes the cluster at the end of the test. */
function clientOf(cluster: RealCluster): Client {
  const client = cluster.client();
  onTestFinished(() => client.close().then(() => cluster.remove()));
  return client;
}

async function administratorOf(starting: Promise<RealCluster>): Promise<Client> {
  const cluster = await starting;
  cluster.useCredentials({ token: ADMIN });
  return clientOf(cluster);
}

function withEntries(names: readonly string[]): string[] {
  return names.filter((name) => {
    const range = rangeOfLog(name);
    return range !== null && range.first <= range.last;
  });
}

const tokensOf = async (client: Client): Promise<string[]> =>
  (await client.access.listTokens()).map(({ name }) => name);

describe('an encrypted store with a base, a log and a wrong purge', () => {
  const STORE = at('store');
  const payloads = [randomBytes(LARGE_BYTES), randomBytes(100), randomBytes(LARGE_BYTES), randomBytes(100)];
  let cluster: RealCluster;
  let client: Client;
  let before: Map<string, string>;
  let toTime: string[];
  let connection: string[];

  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1, ...SECURED });
    cluster.useCredentials({ token: ADMIN });
    client = cluster.client();
    connection = ['--endpoint', cluster.endpoints[0]!, '--token-file', at('admin')];
    for (const name of ['kept', 'stolen']) await client.access.createToken(name);
    await client.access.grant({ principal: 'token:kept', role: 'viewer', namespace: '*', function: '*' });
    for (const payload of payloads.slice(0, 2)) await client.submit('mail', payload);
    await client.schedules.create({ cron: '0 0 29 2 *' }, 'report', 'leap');
    const follow = new CliProcess([
      'backup',
      'follow',
      '--to',
      ...withKey(STORE),
      '--flush-every',
      '1ms',
      ...connection,
    ]);
    try {
      await follow.printed('following');
      await client.groups.create({ id: 'album' });
      await client.queues.limit('mail', { all: { running: 3 } });
      for (const payload of payloads.slice(2)) await client.submit('mail', payload);
      before = await payloadsOf(client);
      const time = Date.now();
      toTime = ['--to-time', new Date(time).toISOString()];
      await untilStored(withKey(STORE), time);
      await client.queues.purge('mail');
      await untilStored(withKey(STORE));
      await client.access.revokeToken('stolen');
      await untilStored(withKey(STORE));
    } finally {
      expect((await follow.stop()).code).toBe(0);
    }
  });

  afterAll(() => client.close().then(() => cluster.remove()));

  /** Returns a copy of the store. */
  function copy(): string {
    const path = mkdtempSync(at('copy-'));
    cpSync(STORE, path, { recursive: true });
    return path;
  }
  const restoreTo = (dataDir: string, ...args: string[]) =>
    backup(['restore', ...args, '--data-dir', dataDir, '--id', 'n1']);

  async function expectRefused(args: string[], code: number, message: string | RegExp): Promise<void> {
    rmSync(at('refused'), { recursive: true, force: true });
    const outcome = await restoreTo(at('refused'), ...args);
    expect(outcome.err).toMatch(message);
    expect(outcome.code).toBe(code);
    expect(existsSync(at('refused'))).toBe(false);
  }

  it('restores jobs, payload files, schedules, groups and limits of a time, and access of the end', async () => {
    const restored = await administratorOf(startRestored([...withKey(STORE), ...toTime], SECURED));
    expect([...before.values()]).toEqual(payloads.map(sha256));
    expect(await payloadsOf(restored)).toEqual(before);
    expect((await restored.schedules.list().next()).value).toMatchObject({ function: 'report' });
    expect(await restored.groups.get('album')).toMatchObject({ state: 'open' });
    expect(await restored.queues.get('mail')).toMatchObject({
      pausedByRestore: true,
      flow: { all: { running: 3 } },
    });
    expect(await tokensOf(restored)).toEqual(['kept']);
    expect(await restored.access.listGrants()).toMatchObject([{ principal: 'token:kept' }]);
  });

  it('restores its latest state by default, and drops the tokens on request', async () => {
    expect(await restoreTo(at('latest'), ...withKey(STORE))).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^restored 0 jobs/),
    });
    const restored = await administratorOf(
      startRestored([...withKey(STORE), ...toTime, '--drop-tokens'], SECURED),
    );
    expect(await tokensOf(restored)).toEqual([]);
  });

  it('contains no payload and no hash of one, and needs its key', async () => {
    const stored = Buffer.concat(
      filesIn(STORE).flatMap((name) => [Buffer.from(name), readFileSync(join(STORE, name))]),
    );
    for (const payload of payloads) {
      for (const trace of [payload.subarray(40, 60), sha256(payload), Buffer.from(sha256(payload), 'hex')])
        expect(stored.includes(trace)).toBe(false);
    }
    writeFileSync(at('other-key'), randomBytes(32).toString('base64'));
    await expectRefused([STORE], 2, 'are encrypted\n  name their key with --key-file');
    await expectRefused([STORE, '--key-file', at('other-key')], 2, 'are encrypted with another key');
    expect(await backup(['create', '--to', STORE, ...connection])).toMatchObject({ code: 2 });
  });

  it('is refused after any change of a file, or the loss of one', async () => {
    const names = filesIn(STORE);
    expect(await backupJson(['verify', ...withKey(STORE)])).toMatchObject({ bases: 1, blobs: 2, damage: [] });
    for (const name of names) {
      const store = copy();
      const bytes = readFileSync(join(store, name));
      bytes[bytes.length >> 1]! ^= 1;
      writeFileSync(join(store, name), bytes);
      const verified = await backup(['verify', ...withKey(store)]);
      expect([verified.code, verified.err], name).toEqual([1, expect.stringContaining(`${name} is damaged`)]);
      // The purged jobs need their payload files only at the earlier time.
      const args = [...withKey(store), ...(name.includes('blob') ? toTime : [])];
      // A later file makes one without entries needless.
      if (name.startsWith('log/') && !withEntries(names).includes(name) && name !== names.at(-1)) continue;
      await expectRefused(args, 1, `${name} is damaged`);
      rmSync(join(store, name));
      // The loss of a file without entries, or of the last entries, only moves the end of the backup.
      if (name.startsWith('log/') && !withEntries(names).slice(0, -1).includes(name)) continue;
      await expectRefused(args, 1, /is missing|lacks/);
    }
  });

  it('needs a decision about tokens if later revocations may be lost', async () => {
    const store = copy();
    const logs = filesIn(store).filter((name) => name.startsWith('log/'));
    writeFileSync(join(store, logs.at(-1)!), '');
    await expectRefused([...withKey(store), ...toTime], 7, 'add --keep-tokens');
    for (const name of logs) rmSync(join(store, name));
    await expectRefused(withKey(store), 7, 'the store ends with a base');
    expect(await restoreTo(at('with-tokens'), ...withKey(store), '--keep-tokens')).toMatchObject({ code: 0 });
  });

  it('is refused if its log leads to another state than the cluster had', async () => {
    const store = new FolderStore(copy());
    const archive = await Archive.open({ store, key: KEY });
    const [name] = withEntries(filesIn(store.location));
    const content = ReadLogResponse.decode(await archive.read(name!));
    content.entries[1]!.stateHash = '00';
    await archive.write(name!, ReadLogResponse.encode(content).finish());
    await expectRefused(withKey(store.location), 1, 'leads to another state than the cluster had');
  });

  it('is refused for a time that it does not cover, and with a newer format', async () => {
    await expectRefused(
      [...withKey(STORE), '--to-time', '1h'],
      3,
      /no state of .*\n.*--to-time: any time from /,
    );
    await expectRefused([...withKey(STORE), '--to-time', '2999-01-01'], 3, 'no state of 2999');
    const store = copy();
    writeFileSync(join(store, 'gearmesh-backup.json'), '{"format":2}');
    await expectRefused(withKey(store), 1, 'has the format 2');
  });

  it('accepts neither the backups nor the files of another cluster', async () => {
    const other = await RealCluster.start({ nodes: 1 });
    clientOf(other);
    const names = filesIn(STORE);
    for (const command of ['create', 'follow']) {
      const { code, err } = await backup([
        command,
        '--to',
        ...withKey(STORE),
        '--endpoint',
        other.endpoints[0]!,
      ]);
      expect([code, err]).toEqual([7, expect.stringContaining('has the backups of the cluster')]);
    }
    expect(filesIn(STORE)).toEqual(names);
    await backupJson(['create', '--to', ...withKey(at('foreign')), '--endpoint', other.endpoints[0]!]);
    const store = copy();
    cpSync(at('foreign/bases'), join(store, 'bases'), { recursive: true });
    await expectRefused(withKey(store), 1, 'belongs to another backup');
  });

  it('leaves nothing of a restore that is stopped', async () => {
    const args = ['backup', 'restore', ...withKey(STORE), '--data-dir', at('stopped'), '--id', 'n1'];
    expect(await gearmesh(args, { signal: AbortSignal.abort() })).toMatchObject({ code: 130 });
    expect(existsSync(at('stopped'))).toBe(false);
  });

  it('overwrites no data, and repeats an interrupted restore, which a node refuses', async () => {
    const next = await RealCluster.prepare({ nodes: 1 });
    onTestFinished(() => next.remove());
    const node = next.node('n1');
    const { directory } = node;
    expect(await restoreTo(directory, ...withKey(STORE))).toMatchObject({ code: 0 });
    const identity = readFileSync(join(directory, 'identity'));
    expect(await restoreTo(directory, ...withKey(STORE))).toMatchObject({ code: 7 });
    // Without the key, the store cannot have been read.
    expect(await restoreTo(directory, `${withKey(STORE)[0]}/`, '--if-empty', '--json')).toMatchObject({
      code: 0,
      out: '{"restored":false}\n',
    });
    for (const other of [[at('nowhere')], [...withKey(STORE), '--to-time', '1h']])
      expect(await restoreTo(directory, ...other, '--if-empty')).toMatchObject({ code: 7 });
    renameSync(join(directory, 'notes/restored'), at('note'));
    expect(await restoreTo(directory, ...withKey(STORE), '--if-empty')).toMatchObject({
      code: 7,
      err: expect.stringContaining('no restore has created'),
    });
    expect(readFileSync(join(directory, 'identity'))).toEqual(identity);

    // The state just before the last step of a restore.
    mkdirSync(join(directory, 'restoring'));
    renameSync(join(directory, 'identity'), join(directory, 'restoring/identity'));
    node.start();
    expect(await node.exited()).not.toBe(0);
    expect(node.log()).toContain('was interrupted');
    expect(await restoreTo(directory, ...withKey(STORE), '--if-empty')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^restored/),
    });
    expect(readdirSync(directory).sort()).toEqual(['blobs', 'identity', 'notes', 'snapshots', 'wal']);
  });
});

it('backs up a stopped node of the last release, and the upgraded node', {
  tags: 'long',
}, async () => {
  const cluster = await RealCluster.start({
    nodes: 1,
    program: unpackProgram(LAST_RELEASE, at(LAST_RELEASE)),
  });
  const [client, node] = [clientOf(cluster), cluster.node('n1')];
  for (const payload of ['small', randomBytes(LARGE_BYTES)]) await client.submit('mail', payload);
  const payloads = await payloadsOf(client);
  const create = (...flags: string[]) => backup(['create', '--to', at('old'), ...flags]);
  expect(await create('--data-dir', node.directory)).toMatchObject({
    code: 7,
    err: expect.stringContaining('is in use'),
  });
  await node.end('SIGKILL');
  const contents = () =>
    filesIn(node.directory).map((name) => [name, sha256(readFileSync(join(node.directory, name)))]);
  const untouched = contents();
  expect(await create('--data-dir', node.directory)).toMatchObject({ code: 0 });
  expect(contents()).toEqual(untouched);
  expect(await payloadsOf(clientOf(await startRestored([at('old')])))).toEqual(payloads);

  node.program = ENTRY;
  await cluster.launch();
  await client.submit('mail', 'after the upgrade');
  const created = await create('--endpoint', node.grpc, '--json');
  expect(JSON.parse(created.out)).toMatchObject({ jobs: 3, feature_level: LEVELS[LAST_RELEASE] });
  expect(await backupJson(['restore', at('old'), '--data-dir', at('upgraded'), '--id', 'n1'])).toMatchObject({
    jobs: 3,
  });
});

it('fails after it has left out a payload file that the cluster has lost, and keeps jobs on disk while it loads a base', {
  tags: 'long',
}, async () => {
  const cluster = await RealCluster.start({ nodes: 1 });
  const [client, node] = [clientOf(cluster), cluster.node('n1')];
  await client.submit('mail', randomBytes(LARGE_BYTES));
  await submitMany(client, 'deep', 10_000, (i) => String(i).repeat(300));
  const intoOlder = ['create', '--to', at('older'), '--endpoint', node.grpc];
  expect(await backup(intoOlder)).toMatchObject({ code: 0 });
  for (const name of filesIn(join(node.directory, 'blobs'))) rmSync(join(node.directory, 'blobs', name));
  const failed = { code: 1, err: expect.stringContaining('that its source had lost: 1') };
  expect(await backup(intoOlder)).toMatchObject(failed);
  const pruned = await backup(['prune', at('older'), '--keep', '1ms']);
  expect(pruned).toMatchObject({ ...failed, out: expect.stringContaining('0 bases') });
  const created = await backup(['create', '--to', at('deep'), '--endpoint', node.grpc, '--json']);
  expect(created).toMatchObject(failed);
  expect(JSON.parse(created.out)).toMatchObject({ jobs: 10_001, lost_blobs: 1 });
  for (const command of ['list', 'verify']) expect(await backup([command, at('deep')])).toMatchObject(failed);
  const restored = await backup(['restore', at('deep'), '--data-dir', at('deep-node'), '--id', 'n1']);
  expect(restored).toMatchObject({ ...failed, out: expect.stringMatching(/^restored 10,?001 jobs/) });
  await node.end('SIGTERM');
  expect(await backup(['create', '--to', at('deep-offline'), '--data-dir', node.directory])).toMatchObject(
    failed,
  );

  const archive = await Archive.open({ store: new FolderStore(at('deep')), key: null });
  const catalog = await readCatalog(archive);
  const [base] = catalog.bases;
  const options = {
    spillFolder: at('spill'),
    jobsMemoryBytes: 1024 * 1024,
    signal: new AbortController().signal,
  };
  expect(base!.parts).toBeGreaterThan(1);
  expect(
    await Replay.of(archive, catalog, base!, options, async ({ core }) => core.counts().spilledJobs),
  ).toBeGreaterThan(5_000);
});

describe.skipIf(NO_SEAWEED)('S3 (skipped without SeaweedFS)', () => {
  let s3: Seaweed;
  beforeAll(async () => {
    s3 = await Seaweed.start();
  });
  afterAll(() => s3?.remove());

  it('follows, prunes meanwhile, verifies and restores', { tags: 'long' }, async () => {
    const { environment } = s3;
    const store = withKey('s3://backups/prod/eu');
    const cluster = await RealCluster.start({ nodes: 1 });
    const client = clientOf(cluster);
    await client.submit('mail', randomBytes(9 * 1024 * 1024));
    const flags = ['--to', ...store, '--endpoint', cluster.endpoints[0]!];
    const follow = new CliProcess(['backup', 'follow', ...flags, '--flush-every', '1ms'], { environment });
    onTestFinished(async () => void (await follow.stop()));
    await follow.printed('following');
    await backupJson(['create', ...flags], environment);
    await client.submit('mail', randomBytes(LARGE_BYTES));
    expect(await backupJson(['prune', ...store, '--keep', '0'], environment)).toMatchObject({ bases: 1 });
    await untilStored(store, Date.now(), environment);
    expect(await backupJson(['verify', ...store], environment)).toMatchObject({ bases: 1, blobs: 2 });
    expect(await payloadsOf(clientOf(await startRestored(store, {}, environment)))).toEqual(
      await payloadsOf(client),
    );
  });

  it('reports a wrong secret, a missing bucket and an empty prefix', async () => {
    const { environment } = s3;
    const denied = await backup(['list', 's3://backups/a'], {
      ...environment,
      AWS_SECRET_ACCESS_KEY: 'wrong',
    });
    expect(denied).toMatchObject({ code: 6, err: expect.stringContaining('SignatureDoesNotMatch') });
    expect(await backup(['list', 's3://missing/a'], environment)).toMatchObject({
      code: 1,
      err: expect.stringContaining('NoSuchBucket'),
    });
    expect(await backup(['list', 's3://backups/empty'], environment)).toMatchObject({ code: 3 });
  });
});
