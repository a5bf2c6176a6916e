/** Commands of access control against a real gRPC server with a fake node, for situations that a real node rarely produces. */

import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { AuditRecord } from '../../../../src/cluster/state/access/types.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { Gate } from '../../../../src/server/access/types.js';
import { clusterTrouble } from '../../../../src/tools/cli/cluster/cluster-trouble.js';
import { ADMIN_TOKEN, MemoryAccessSource, testGate } from '../../../support/access.js';
import { FakeNode } from '../../server/api/grpc/fake-node.js';
import { type GrpcFixture, startGrpcFixture } from '../../server/api/grpc/harness.js';
import { type CommandOutcome, gearmesh } from './context.js';

const ISSUED = {
  secret: 'gm_new',
  token: { name: 'a', id: '1', createdWall: 1, expiresWall: 0, lastUsedWall: 0, previousExpiresWall: 0 },
  revision: 1,
};

let fixture: GrpcFixture;
let node: FakeNode;
let source: MemoryAccessSource;
let gate: Gate;
let folder: string;
beforeEach(async () => {
  node = new FakeNode();
  node.answers.createToken = vi.fn(async () => ({ ...ISSUED, value: 1 }));
  node.answers.rotateToken = vi.fn(async () => ({ ...ISSUED, value: 1 }));
  source = new MemoryAccessSource();
  gate = testGate(node, { source, isConfigured: true });
  fixture = await startGrpcFixture({ api: node, gate });
  folder = mkdtempSync(join(tmpdir(), 'gearmesh-access-'));
});
afterEach(async () => {
  await fixture.stop();
  gate.close();
  rmSync(folder, { recursive: true });
});

/** Runs `gearmesh access` as the administrator. DIR stands for a temporary folder. */
function access(line: string, signal?: AbortSignal): Promise<CommandOutcome> {
  const environment = { GEARMESH_ENDPOINT: fixture.server.address, GEARMESH_TOKEN: ADMIN_TOKEN };
  return gearmesh(['access', ...line.split(' ').map((word) => word.replace('DIR', folder))], {
    environment,
    signal,
  });
}

function record(number: number, principal = 'admin'): AuditRecord {
  const change = { action: 'grant', target: '', outcome: 'OK' };
  return { number, wall: 1, principal, credential: '', address: '', ...change, previous: '', hash: '' };
}

test('"secret" creates a private file with its folder, and never overwrites it', async () => {
  const path = join(folder, 'new/admin.token');
  const { out, err } = await access('secret DIR/new/admin.token');
  const secret = readFileSync(path, 'utf8');
  expect(secret).toMatch(/^[0-9a-f]{64}\n$/);
  expect(out + err).not.toContain(secret.trim());
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect((await access('secret DIR/new/admin.token')).code).toBe(7);
  expect(readFileSync(path, 'utf8')).toBe(secret);
});

test.each([
  ['create a --role boss', 2, 'viewer, submitter'],
  ['create a --role worker --function good --function a*b', 2, '--function must be'],
  ['create a --role admin -n shop', 2, '--namespace must be'],
  ['create a --function f', 2, 'require --role'],
  ['create a --expires 90', 2, '90d'],
  ['create a --expires 0d', 2, 'never'],
  ['rotate a --overlap 24', 2, 'with a unit'],
  ['create a/b', 2, 'name of the token'],
  ['create a --out DIR/file', 7, 'already exists'],
  ['create a --out DIR/file/below', 1, 'cannot write'],
  ['rotate a --out DIR/file', 7, 'not a file with an API token'],
  ['rotate a --out DIR', 7, 'not a file with an API token'],
])('"token %s" fails before a secret is issued', async (line, code, message) => {
  writeFileSync(join(folder, 'file'), ADMIN_TOKEN);
  expect(await access(`token ${line}`)).toEqual({ code, out: '', err: expect.stringContaining(message) });
  expect(node.answers.createToken).not.toHaveBeenCalled();
  expect(node.answers.rotateToken).not.toHaveBeenCalled();
});

test('the secret is printed even if a grant fails', async () => {
  node.answers.grant = () => Promise.reject(new GearmeshError('LIMIT_REACHED'));
  const err = expect.stringContaining('the token exists');
  expect(await access('token create a --role worker')).toEqual({ code: 8, out: 'gm_new\n', err });
});

test.each(['create a --out DIR/new', 'rotate a --out DIR/old'])(
  '"token %s" changes no file if its outcome is unknown',
  async (line) => {
    writeFileSync(join(folder, 'old'), 'gm_old');
    node.answers.createToken = node.answers.rotateToken = () =>
      Promise.reject(new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' }));
    expect(await access(`token ${line}`)).toMatchObject({
      code: 9,
      err: expect.stringContaining('token rotate a'),
    });
    expect(readdirSync(folder)).toEqual(['old']);
    expect(readFileSync(join(folder, 'old'), 'utf8')).toBe('gm_old');
  },
);

test('"rotate" replaces the target of a link by a new private file', async () => {
  const path = join(folder, 'token');
  writeFileSync(path, 'gm_old\r\n', { mode: 0o600 });
  symlinkSync(path, join(folder, 'link'));
  const { ino } = statSync(path);
  const { out } = await access('token rotate a --out DIR/link --json');
  expect(out).not.toContain('gm_new');
  expect(node.answers.rotateToken).toHaveBeenCalledWith(
    { name: 'a', lifetimeMs: null, overlapMs: 86_400_000 },
    expect.anything(),
  );
  expect(readFileSync(path, 'utf8')).toBe('gm_new\n');
  expect(statSync(path).ino).not.toBe(ino);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(lstatSync(join(folder, 'link')).isSymbolicLink()).toBe(true);
});

test('"rotate" does not replace the file of another token', async () => {
  const id = '1'.repeat(16);
  writeFileSync(join(folder, 'token'), `gm_${id}_${'2'.repeat(64)}\n`);
  node.access.listTokens = async () => [{ ...ISSUED.token, name: 'b', id }];
  expect(await access('token rotate a --out DIR/token')).toMatchObject({
    code: 7,
    err: expect.stringContaining('token:b'),
  });
  expect(node.answers.rotateToken).not.toHaveBeenCalled();
  expect(readdirSync(folder)).toEqual(['token']);
  expect((await access('token rotate b --out DIR/token --overlap 0')).code).toBe(0);
});

test('"rotate" keeps the owner of the file and the read access of its group', async () => {
  const path = join(folder, 'token');
  writeFileSync(path, 'gm_old');
  chmodSync(path, 0o664);
  if (process.geteuid?.() === 0) chownSync(path, 1234, 2345);
  const { uid, gid } = statSync(path);
  await access('token rotate a --out DIR/token');
  expect(statSync(path)).toMatchObject({ uid, gid, mode: 0o100640 });
});

test('"import gearmand" becomes a worker only if it may submit the jobs of all its functions', async () => {
  let workers = 0;
  const lists: Record<string, string> = { status: 'mail\t1\t0\t0\nresize\t1\t0\t0\n.\n', 'show jobs': '.\n' };
  const gearmand = createServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', (bytes: Buffer) => {
      if (bytes[0] === 0) workers++;
      socket.end(bytes[0] === 0 ? '' : (lists[String(bytes).trim()] ?? 'OK 1\n'));
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void gearmand.close());
  await once(gearmand, 'listening');
  const line = ['import', 'gearmand', '--from', `127.0.0.1:${(gearmand.address() as AddressInfo).port}`];
  const environment = { GEARMESH_ENDPOINT: fixture.server.address, GEARMESH_TOKEN: source.createToken('a') };
  source.grant('token:a', 'viewer');
  source.grant('token:a', 'submitter', 'shop');
  source.grant('token:a', 'submitter', 'default', 'ma*');
  const { err } = await gearmesh(line, { environment });
  expect([workers, err]).toEqual([
    0,
    expect.stringContaining('may not submit jobs of the function "resize"'),
  ]);
  await gearmesh([...line, '--function', 'mail'], { environment });
  expect(workers).toBe(1);
});

test('"audit --follow" prints each record once, and warns of a gap', async () => {
  const stop = new AbortController();
  const pages = [[record(3)], [], [record(7)]];
  const asked: number[] = [];
  node.access.listAudit = async (after) => {
    asked.push(after);
    if (pages.length === 0) stop.abort();
    return pages.shift() ?? [];
  };
  const { code, out, err } = await access('audit --after 2 --follow', stop.signal);
  expect([code, out.match(/^\d+/gm), asked]).toEqual([1, ['3', '7'], [2, 3, 3, 7]]);
  expect(err).toContain('the cluster no longer stores records 4 to 6');
});

test('"audit --after" fails for a number beyond the newest record', async () => {
  node.access.listAudit = async (after) => (after < 5 ? [record(5)] : []);
  expect(await access('audit --after 5')).toMatchObject({ code: 0, err: '' });
  expect(await access('audit --after 6')).toMatchObject({
    code: 3,
    err: expect.stringContaining('has not reached record 6'),
  });
});

test.each(['audit', 'audit --json', 'grants', 'grants --json'])(
  '"%s" escapes control characters',
  async (line) => {
    const principal = 'oidc:\u001b[2J\u009b\u202e\nforged';
    node.access.listAudit = async (after) => (after === 0 ? [record(1, principal)] : []);
    node.access.listGrants = async () => [{ principal, role: 'viewer', namespace: '*', fn: '*' }];
    expect((await access(line)).out).toMatch(/oidc:\\u001b\[2J\\u009b\\u202e\\(n|u000a)forged/);
  },
);

test('the check of a slow command reads the status of the cluster only if the caller may', async () => {
  const view = await node.cluster({ consistency: 'eventual', minRevision: 0 });
  node.cluster = async () => ({ ...view, leader: '' });
  const connection = { endpoints: [fixture.server.address], token: source.createToken('a') };
  source.grant('token:a', 'viewer', 'shop');
  expect(await clusterTrouble(connection)).toBeNull();
  source.grant('token:a', 'viewer');
  await expect.poll(() => clusterTrouble(connection), { timeout: 20_000 }).toMatch(/^no leader: /);
  expect(gate.counts().filter(({ refused }) => refused > 0)).toEqual([]);
});

test('a token that the SDK rejects is a usage error', async () => {
  const environment = { GEARMESH_ENDPOINT: fixture.server.address, GEARMESH_TOKEN: 'x'.repeat(100_000) };
  expect((await gearmesh(['whoami'], { environment })).code).toBe(2);
});
