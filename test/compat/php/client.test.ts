/** Goal: the package installs from git, and its client is safe with faulty nodes, TLS and wrong settings. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../../src/sdk/client/index.js';
import { installApplication, PHP, PHP_MISSING } from '../../support/php.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { SecureCluster } from '../../support/secure-cluster.js';
import { codeBlocks } from '../../support/shell-examples.js';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

it('the manifest for git URLs equals that of the package', () => {
  expect(read('composer.json').replace('sdk/php/', '')).toBe(read('sdk/php/composer.json'));
});

describe.skipIf(!REQUIRED && PHP_MISSING)('the client for PHP', () => {
  let secure: SecureCluster;
  let client: Client;
  let address: string;
  let app: string;

  beforeAll(async () => {
    secure = await SecureCluster.start({ nodes: 1 });
    client = secure.cluster.client();
    address = secure.cluster.node('n1').http;
    app = join(secure.cluster.directory, 'app');
    const commands = codeBlocks(read('docs/using/php.md'), 'sh').find((block) => block.includes('GIT_URL'))!;
    await installApplication(
      app,
      `git init -qb main ../origin; mkdir ../origin/sdk; cp "${ROOT}/composer.json" ../origin; cp -R "${ROOT}/sdk/php" ../origin/sdk
      git -C ../origin add .; git -C ../origin -c user.name=test -c user.email=test@example.com commit -qm test
      ${commands.replace('GIT_URL', `file://${secure.cluster.directory}/origin`)}`,
    );
  });
  afterAll(async () => {
    await client?.close();
    await secure?.remove();
  });

  /** Runs code with `$client`, and resolves with its output or the message of its exception. */
  async function php(url: string, code = `$client->submit('f', '')`): Promise<string> {
    const program = `require 'vendor/autoload.php';
      try { $client = new Gearmesh\\Client($argv[1]); ${code}; } catch (Exception $error) { echo $error->getMessage(); }`;
    return (
      await promisify(execFile)(PHP[0], ['-r', program, url], {
        cwd: app,
        env: { ...process.env, TMPDIR: app },
      })
    ).stdout;
  }

  /** Returns the address of a plain-text proxy to the node that withholds the answers on its first connections. */
  async function mute(connections: number): Promise<string> {
    let left = connections;
    const server = createServer((socket) => {
      const node = connect(Number(address.split(':')[1]), '127.0.0.1', secure.tls).on('error', () => {});
      socket.on('error', () => {}).pipe(node);
      if (left-- > 0) node.resume();
      else node.pipe(socket);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  const plain = (endpoints: string): string =>
    `gearmesh://${endpoints}?token=${secure.adminToken}&timeout=60`;

  it.each([
    ['', 'staging', 'staging'],
    ['&namespace=own', 'staging', 'own'],
    ['', '', 'default'],
  ])('with the query "%s" and GEARMESH_NAMESPACE=%s, submits to %s', async (query, variable, namespace) => {
    const id = await php(
      plain(await mute(0)) + query,
      `putenv('GEARMESH_NAMESPACE=${variable}'); echo (new Gearmesh\\Client($argv[1]))->submit('placed', '')`,
    );
    const there = secure.cluster.client({ namespace });
    onTestFinished(() => there.close());
    expect(await there.get(id)).toMatchObject({ namespace });
  });

  it.each([
    `$client->submit('exact', '', OPTIONS)`,
    `$client->submitMany('exact', [['', []], ['', OPTIONS]])`,
  ])('sends each option unchanged, or refuses it, in %s', async (call) => {
    const url = plain(await mute(0));
    const submit = (options: string) => php(url, call.replace('OPTIONS', options));
    expect(await submit(`['delai' => '1h']`)).toContain('delai');
    expect(await submit(`['key' => new stdClass()]`)).toContain('key must be a string');
    expect(await submit(`['meta.a' => ['b' => 'c']]`)).toContain('meta.a must be a string');
    expect(await submit(`['key' => "M\\xFCller"]`)).toContain('UTF-8');
    const values = `'key' => 1234567890123456789, 'meta.sum' => 0.1 + 0.2, 'meta.file' => new SplFileInfo('a')`;
    expect(await submit(`[${values}]`)).toBe('');
    const jobs = await client
      .list({ function: 'exact', order: 'newest-first' })
      [Symbol.asyncIterator]()
      .next();
    expect(jobs.value).toMatchObject({
      key: '1234567890123456789',
      metadata: { sum: '0.30000000000000004', file: 'a' },
    });
  });

  it('repeats a submission and a lease whose answer is lost, without a second job or attempt', async () => {
    await php(plain(await mute(1)), `$client->submit('lost', '')`);
    await php(plain(await mute(1)), `$client->submitMany('lost', [['', []], ['', []]])`);
    await php(plain(await mute(1)), `(new Gearmesh\\Internal\\Queues($client))->lease(['lost'], 0)->done()`);
    expect((await client.queues.get('lost')).totals).toMatchObject({
      submitted: 3,
      started: 1,
      succeeded: 1,
    });
  });

  it('leaves each silent node after a second, and reports that the job may exist', async () => {
    const output = await php(`${plain(`${await mute(9)},${await mute(9)}`)}&timeout=1`);
    expect(output).toMatch(/UNAVAILABLE.*(no answer for 1\.0 s.*){2}may have been applied/);
  });

  it('tries its nodes in every order, so that the processes of a lost node spread', async () => {
    const code = `for ($i = 0; $i < 200; $i++) {
      $nodes = new Gearmesh\\Internal\\Nodes(['a', 'b', 'c']);
      $nodes->failed($first = $nodes->current(), false);
      $orders[$first . $nodes->current()] = true;
    } echo count($orders)`;
    expect(await php(plain(address), code)).toBe('6');
  });

  it('submits many jobs of any size in their order', async () => {
    const sizes = [...Array<number>(1_100).fill(1), 300_000, 2, 900_000, 3];
    await php(
      plain(await mute(0)),
      `$client->submitMany('many', array_map(fn ($size) => [random_bytes($size), []], [${sizes}]))`,
    );
    const found: number[] = [];
    for await (const job of client.list({ function: 'many', pageSize: 1_000 })) found.push(job.payloadSize);
    expect(found).toEqual(sizes);
  });

  it('verifies the node, and uses a token file or a certificate, also in the heartbeat', async () => {
    const permits = (['submitter', 'worker'] as const).map((role) => ({
      role,
      namespace: 'default',
      function: 'f',
    }));
    const file = secure.certificates.write('php.token', `${await secure.token('php', permits)}\n`);
    const { certFile, keyFile } = await secure.ca.client('php');
    const url = `gearmesh+tls://${address}?ca=${secure.ca.certFile}`;
    expect(await php(`gearmesh+tls://${address}?timeout=2`)).toContain('UNAVAILABLE');
    expect(await php(url)).toContain('UNAUTHENTICATED');
    expect(await php(`${url}&cert=${certFile}&key=${keyFile}`)).toMatch(/PERMISSION_DENIED.*php/);
    const id = await php(
      `${url}&token_file=${file}`,
      `$client->submit('f', ''); $lease = (new Gearmesh\\Internal\\Queues($client))->lease(['f'], 0); echo $lease->id`,
    );
    expect((await client.get(id)).error?.code).toBe('WORKER_LOST');
  });

  it.each([
    ['http://localhost', 'must have the form'],
    ['gearmesh://secret@localhost', 'a token belongs in the option token'],
    ['gearmesh://localhost?tokn=secret', 'unknown option tokn'],
    ['gearmesh://localhost?namespace=', 'namespace must not be empty'],
    ['gearmesh://localhost?lease=30s', 'lease must be a whole number of seconds'],
    ['gearmesh://localhost?ca=composer.json', 'needs a URL with gearmesh+tls://'],
    ['gearmesh://localhost?token_file=secret', 'token_file must be the path of a file'],
    ['gearmesh://node.invalid?token=secret', 'not sent in plain text'],
  ])('refuses %s before any call', async (url, message) => {
    const output = await php(url, '');
    expect(output).toContain(message);
    expect(output).not.toContain('secret');
  });
});
