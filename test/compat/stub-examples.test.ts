/**
 * Goal: what docs/using/grpc.md says to copy passes the same faults as an SDK. Each example runs with the commands of that page,
 * and with the certificates of docs/operating/deployment.md. `.ci/run long stubs` runs the whole table.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, it, type TestContext } from 'vitest';
import { gearmesh } from '../support/cli.js';
import { javaProgram } from '../support/java.js';
import { stubsPython } from '../support/python.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks } from '../support/shell-examples.js';
import { GRPC_NET, prepareSplitCluster, type SplitCluster, startService } from '../support/split-cluster.js';
import { byTier } from '../support/tier.js';

const page = (path: string): string => readFileSync(join(ROOT, 'docs', path), 'utf8');
const LARGE = 'ab'.repeat(2_500_000);
const BUILD_MS = 1_200_000;

/**
 * `handler` gets the lines of `misbehaviour`. With them, the payload "odd" fails with a huge invalid text, and "deep" overflows
 * the stack or panics. A payload that begins with "/" names a file, up to its first space: the handler creates FILE.begun, and waits until FILE exists.
 */
const EXAMPLES = {
  // The program of the library's tests has its misbehaviour already.
  'the Java library': { probe: 'mvn -v' },
  python: {
    probe: 'python3 -c "import venv"',
    source: 'reverse.py',
    handler: /def reverse\(.*\n/,
    misbehaviour: `    text = job.payload.decode()
    if text == "deep": return reverse(job, stop)
    if text == "odd": raise SystemExit("M\\ud800" * 3_000_000)
    text = text.split(" ")[0]
    if text[0] == "/": Path(text + ".begun").touch()
    while text[0] == "/" and not Path(text).exists() and not stop.wait(0.05): pass`,
  },
  java: {
    probe: 'mvn -v',
    source: 'src/main/java/Reverse.java',
    handler: /String handle\(.*\n/,
    misbehaviour: `if (text.equals("deep")) return handle(text);
    if (text.equals("odd")) { Thread.currentThread().interrupt(); throw new Error("M\\ud800".repeat(3000000)) {}; }
    String path = text.split(" ")[0];
    if (text.startsWith("/")) new File(path + ".begun").createNewFile();
    while (text.startsWith("/") && !new File(path).exists()) Thread.sleep(50);`,
  },
  ruby: {
    probe: 'ruby -r grpc -e 1',
    source: 'reverse.rb',
    handler: /def handle\(.*\n/,
    misbehaviour: `handle(text) if text == 'deep'
    raise Class.new(Exception), "M\\xFC".b * 3_000_000 if text == 'odd'
    path = text.split.first
    File.write("#{path}.begun", '') if text[0] == '/'
    sleep 0.05 while text[0] == '/' && !File.exist?(path)`,
  },
  rust: {
    probe: 'cargo -V',
    source: 'src/main.rs',
    handler: /fn handle\(.*\n/,
    misbehaviour: `if text == "deep" { panic!("Stack"); }
    if text == "odd" { return Err("M\\0".repeat(3_000_000).into()); }
    let path = text.split(' ').next().unwrap_or_default();
    if text.starts_with('/') { std::fs::write(format!("{path}.begun"), "")?; }
    while text.starts_with('/') && !std::fs::exists(path)? { sleep(Duration::from_millis(50)).await; }`,
  },
};
type Language = keyof typeof EXAMPLES;

/** Each starts a fault of a node, and returns the function that ends it. */
const FAULTS = {
  killed: async (node: RealNode) => {
    await node.end('SIGKILL');
    return () => node.start();
  },
  frozen: (node: RealNode) => {
    node.signal('SIGSTOP');
    return () => node.signal('SIGCONT');
  },
  'cut off': (node: RealNode, split: SplitCluster) => split.cutOff(node),
};

const WAYS = byTier(
  [{ security: 'TLS', way: 'a list' }],
  ['TLS', 'plain text'].flatMap((security) => ['a list', 'one address'].map((way) => ({ security, way }))),
);

/** Gives the nodes the certificates of deployment.md. Returns the environment of a program that may submit and work. */
async function launchWithTls(cluster: RealCluster): Promise<Record<string, string>> {
  const folder = join(cluster.directory, 'secrets');
  const nodes = /certs create secrets (.*)/
    .exec(page('operating/deployment.md'))![1]!
    .replaceAll('10.0.0.', GRPC_NET);
  await gearmesh(['certs', 'create', folder, ...nodes.split(' ')]);
  const [ca, tokenFile, token] = [join(folder, 'ca.crt'), join(folder, 'admin.token'), 'a1'.repeat(32)];
  writeFileSync(tokenFile, token, { mode: 0o600 });
  for (const node of cluster.nodes) {
    const own = join(folder, node.name);
    node.flags = [
      '--tls-cert',
      `${own}.crt`,
      '--tls-key',
      `${own}.key`,
      '--tls-peer-ca',
      ca,
      '--admin-token-file',
      tokenFile,
    ];
  }
  cluster.useCredentials({ tls: { ca: readFileSync(ca, 'utf8') }, token });
  await cluster.launch();
  return { GEARMESH_TLS_CA: ca, GEARMESH_TOKEN: token };
}

/** Starts a server that accepts a job, refuses its watch with GOAWAY, and stops. Returns its address. */
async function startRefusingServer(): Promise<string> {
  const server = createServer().on('stream', (stream, { ':path': path }) => {
    const type = { 'content-type': 'application/grpc' };
    stream.on('error', () => {}).resume();
    stream.on('end', () => {
      if (path!.endsWith('/WatchJob')) {
        stream.session!.goaway(0, stream.id! - 2);
        server.close();
      } else if (path!.includes('/SubmitJob')) {
        stream.respond(type, { waitForTrailers: true });
        // The message has an empty field 1: the id for SubmitJob, and the one result for SubmitJobs.
        stream
          .on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': status.OK }))
          .end(Buffer.from([0, 0, 0, 0, 2, 10, 0]));
      } else stream.respond({ ...type, 'grpc-status': status.UNIMPLEMENTED }, { endStream: true });
    });
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe.for(byTier<Language[]>(['python'], ['python', 'java', 'ruby', 'rust', 'the Java library']))(
  'the example in %s',
  (language) => {
    const example = EXAMPLES[language];
    const isMissing = !REQUIRED && spawnSync(example.probe, { shell: true }).status !== 0;
    const skipped = isMissing ? ` (skipped: the tools of ${language} are missing)` : '';
    const block =
      'source' in example
        ? codeBlocks(page('using/grpc.md'), 'sh').find((one) => one.startsWith(`cd examples/${language}\n`))!
        : '\n\n$REVERSE work &\n$REVERSE submit Hello';
    const [, build, work, submit] = block.split('\n') as [string, string, string, string];
    let root: string;
    let cwd: string;
    const common: Record<string, string> = {};

    beforeAll(async () => {
      root = mkdtempSync(join(tmpdir(), 'gearmesh-example-'));
      if (isMissing) return;
      if (!('source' in example)) {
        cwd = root;
        common.REVERSE = (await javaProgram('Reverse')).join(' ');
        return;
      }
      cwd = join(root, 'examples', language);
      for (const folder of ['proto', `examples/${language}`])
        cpSync(join(ROOT, folder), join(root, folder), {
          recursive: true,
          filter: (path) => !path.endsWith('/target'),
        });
      const source = join(cwd, example.source);
      writeFileSync(
        source,
        readFileSync(source, 'utf8').replace(example.handler, `$&${example.misbehaviour}\n`),
      );
      if (language === 'python') {
        const found = stubsPython();
        if ('missing' in found) throw new Error(found.missing);
        common.PATH = `${dirname(found.program)}:${process.env.PATH}`;
      }
      const built = await new ShellLine(build, { cwd, environment: common }).ended;
      if (built.code !== 0) throw new Error(built.stdout + built.stderr);
    }, BUILD_MS);
    afterAll(() => rmSync(root, { recursive: true, force: true }));

    /** Runs a client and a worker that both use the leader, and then makes that node fail. */
    async function passFault(
      split: SplitCluster,
      [name, fault]: [string, (typeof FAULTS)[keyof typeof FAULTS]],
      { way, credentials }: { way: string; credentials: Record<string, string> },
      { expect, onTestFinished }: TestContext,
    ): Promise<void> {
      const { cluster } = split;
      const victim = await cluster.leader();
      const other = cluster.nodes.find((node) => node !== victim)!;
      const service = await startService(victim, other);
      const client = cluster.client({ only: other.name });
      const endpoints = way === 'a list' ? cluster.endpointsFrom(victim.name).join() : service.address;
      const environment = { ...common, ...credentials, GEARMESH_ENDPOINT: endpoints };
      const file = (suffix: string): string => join(cluster.directory, `${name.replace(' ', '-')}-${suffix}`);
      writeFileSync(file('input'), '');
      const worker = new ShellLine(work.replace(' &', ''), { cwd, environment });
      const submitter = new ShellLine(`tail -n +1 -f ${file('input')} | ${submit.replace(' Hello', '')}`, {
        cwd,
        environment,
      });
      onTestFinished(async () => {
        service.close();
        await Promise.all([worker.stop('SIGKILL'), submitter.stop('SIGKILL'), client.close()]);
      });
      const orFail = async (event: Promise<unknown>): Promise<void> => {
        const early = worker.ended.then(({ stderr }) =>
          Promise.reject(new Error(`the worker has ended: ${stderr}`)),
        );
        await Promise.race([event, early]);
      };
      const reversed = (text: string): Promise<void> => {
        appendFileSync(file('input'), `${text}\n`);
        const end = [...text.slice(0, 200)].reverse().join('');
        return orFail(submitter.printed(new RegExp(`${end}\n`)));
      };
      const begun = (path: string): Promise<void> =>
        orFail(until(WAIT_MS, () => readFileSync(`${path}.begun`).length === 0));

      const running = reversed(file('running'));
      await begun(file('running'));
      const heal = await fault(victim, split);
      writeFileSync(file('running'), '');
      await running;
      await reversed(`large${LARGE}`);
      for await (const job of client.list({ function: 'reverse', states: ['succeeded'] }))
        expect(job.attempt, name).toBe(1);

      const run = (text: string) => client.run('reverse', text, { retry: { maxAttempts: 1 } }).result;
      await expect(run('deep')).rejects.toThrow(/Stack|Recursion/);
      await expect(run('odd')).rejects.toThrow(/M.M.M/);
      // The grace outlasts the test, so only the worker can end the job.
      const cancelled = await client.submit('reverse', file('cancelled'));
      await begun(file('cancelled'));
      await client.cancel(cancelled.jobId, { graceMs: 3_600_000 });
      await orFail(until(WAIT_MS, async () => (await client.get(cancelled.jobId)).state === 'cancelled'));

      const { jobId } = await client.submit('reverse', file('returned'));
      await begun(file('returned'));
      const stopped = await worker.stop('SIGTERM');
      expect(await client.get(jobId), stopped.stderr).toMatchObject({ state: 'queued', attempt: 0 });
      await client.cancel(jobId);
      const lines = (await submitter.stop('SIGKILL')).stdout.split('\n');
      expect(lines[1] === `${'ba'.repeat(LARGE.length / 2)}egral`, name).toBe(true);
      heal();
      await cluster.ready();
    }

    it.skipIf(isMissing)(
      `repeats a watch whose node stops before the first event${skipped}`,
      async (context) => {
        const environment = { ...common, GEARMESH_ENDPOINT: await startRefusingServer() };
        const submitter = new ShellLine(submit, { cwd, environment });
        context.onTestFinished(async () => void (await submitter.stop('SIGKILL')));
        await submitter.printed(/trying again/);
      },
    );

    /** Starts a node and a worker, and an at-most-once job that waits for the file `path`. Its result is an upload. */
    async function beginJob({ onTestFinished }: TestContext, flags: string[] = []) {
      const cluster = await RealCluster.start({ nodes: 1, flags });
      const client = cluster.client();
      const environment = { ...common, GEARMESH_ENDPOINT: cluster.endpoints.join() };
      const worker = new ShellLine(work.replace(' &', ''), { cwd, environment });
      onTestFinished(async () => {
        await Promise.all([worker.stop('SIGKILL'), client.close()]);
        await cluster.remove();
      });
      const path = join(cluster.directory, 'job');
      const { jobId } = await client.submit('reverse', `${path} ${'x'.repeat(300_000)}`, {
        retry: { atMostOnce: true },
      });
      await until(WAIT_MS, () => existsSync(`${path}.begun`));
      return { cluster, client, worker, jobId, finish: () => writeFileSync(path, '') };
    }

    it.skipIf(isMissing).concurrent(
      `keeps a result while the node accepts no upload${skipped}`,
      async (context) => {
        const { cluster, client, worker, jobId, finish } = await beginJob(context, [
          '--blob-uploads-max',
          '1',
        ]);
        const other = new PassThrough();
        other.write(Buffer.alloc(1 << 20));
        const uploaded = client.submit('other', other);
        await until(WAIT_MS, async () =>
          /^gearmesh_blob_uploads 1$/m.test(await cluster.node('n1').text('/metrics')),
        );
        finish();
        const { result } = client.watch(jobId);
        await Promise.race([worker.printed(/trying again: .*uploads/), result]);
        context.expect((await client.get(jobId)).state).toBe('running');
        other.end();
        await Promise.all([uploaded, result]);
      },
    );

    it.skipIf(isMissing).concurrent(`reports a result that is too large${skipped}`, async (context) => {
      const { client, jobId, finish } = await beginJob(context);
      await client.cluster.changeSettings({ payloadBytesMax: 1_024, blobBytesMax: 2_048 });
      finish();
      const text = client.watch(jobId).result.then((result) => result.text());
      await context.expect(text).rejects.toThrow('the limit is 2048');
      // The library keeps the success of work that is done, and only the readers of the result fail.
      context
        .expect((await client.get(jobId)).state)
        .toBe(language === 'the Java library' ? 'succeeded' : 'failed');
    });

    it.skipIf(isMissing).concurrent(`reports work that finishes after SIGTERM${skipped}`, async (context) => {
      const { client, worker, jobId, finish } = await beginJob(context);
      const waiting = await client.submit('reverse', 'waiting');
      const stopped = worker.stop('SIGTERM');
      await sleep(1_000);
      finish();
      const { stderr } = await stopped;
      context.expect((await client.get(jobId)).state, stderr).toBe('succeeded');
      context.expect(await client.get(waiting.jobId)).toMatchObject({ state: 'queued', attempt: 0 });
    });

    // With the default backoff of gRPC, these connections take 5 minutes.
    it.skipIf(isMissing).concurrent(
      `keeps connecting during a long outage${skipped}`,
      { tags: 'long/stubs' },
      async (context) => {
        let connections = 0;
        const server = createTcpServer((socket) => {
          connections++;
          socket.destroy();
        });
        await once(server.listen(0, '127.0.0.1').unref(), 'listening');
        const GEARMESH_ENDPOINT = `127.0.0.1:${(server.address() as AddressInfo).port}`;
        const worker = new ShellLine(work.replace(' &', ''), {
          cwd,
          environment: { ...common, GEARMESH_ENDPOINT },
        });
        context.onTestFinished(
          async () => void (await Promise.all([worker.stop('SIGKILL'), server.close()])),
        );
        await until(WAIT_MS, () => connections >= 12);
      },
    );

    it.skipIf(isMissing).concurrent.for(WAYS)(
      `passes the faults of a node with $security and $way${skipped}`,
      { tags: 'long' },
      async ({ security, way }, context) => {
        const split = await prepareSplitCluster();
        context.onTestFinished(() => split.cluster.remove());
        const credentials =
          security === 'TLS' ? await launchWithTls(split.cluster) : await split.cluster.launch();
        const faults = Object.entries(FAULTS).filter(([name]) => byTier(name === 'frozen', true));
        for (const fault of faults)
          await passFault(split, fault, { way, credentials: credentials ?? {} }, context);
      },
    );
  },
);
