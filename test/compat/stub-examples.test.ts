/** Goal: the examples for Java and Ruby work as docs/using/grpc.md shows, while the leader is killed. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks } from '../support/shell-examples.js';

const BLOCKS = codeBlocks(readFileSync(join(ROOT, 'docs/using/grpc.md'), 'utf8'), 'sh');
const TEXTS = Array.from({ length: 200 }, (_, i) => `job${i}`);

/** The source of each example, and lines that make its handler misbehave. */
const FAULTS = {
  java: [
    'src/main/java/Reverse.java',
    `if (text.equals("deep")) return handle(text);
    if (text.equals("odd")) { Thread.currentThread().interrupt(); throw new Error("M\\ud800".repeat(3000000)) {}; }
    if (text.equals("endless")) Thread.sleep(600000);
    if (text.equals("grow")) return "x".repeat(5000000);`,
  ],
  ruby: [
    'reverse.rb',
    `handle(text) if text == 'deep'
    raise Class.new(Exception), "M\\xFC".b * 3_000_000 if text == 'odd'
    sleep if text == 'endless'
    return 'x' * 5_000_000 if text == 'grow'`,
  ],
} as const;

it.for([
  ['java', 'mvn -v'],
  ['ruby', 'ruby -r grpc -e 1'],
] as const)(
  '%s runs each job once, survives its handler, transfers large content, and returns its job at SIGTERM',
  { timeout: 600_000 },
  async ([language, probe], { skip, onTestFinished }) => {
    skip(!REQUIRED && spawnSync(probe, { shell: true }).status !== 0);
    const cluster = await RealCluster.start({});
    onTestFinished(() => cluster.remove());
    for (const folder of ['proto', `examples/${language}`])
      cpSync(join(ROOT, folder), join(cluster.directory, folder), { recursive: true });
    const [name, faults] = FAULTS[language];
    const source = join(cluster.directory, 'examples', language, name);
    writeFileSync(source, readFileSync(source, 'utf8').replace(/(def|String) handle\(.*\n/, `$&${faults}\n`));
    const start = (line: string, endpoints: string[] = []): ShellLine => {
      const shell = new ShellLine(line, {
        cwd: join(cluster.directory, 'examples', language),
        environment: { GEARMESH_ENDPOINT: endpoints.join() },
      });
      onTestFinished(async () => void (await shell.stop('SIGKILL')));
      return shell;
    };
    const [build, work, submit] = BLOCKS.find((block) => block.includes(`\n${language} `))!.split('\n');
    const built = await start(build!).ended;
    expect(built.code, built.stdout + built.stderr).toBe(0);

    const leader = await cluster.leader();
    const endpoints = cluster.endpointsFrom(leader.name);
    const worker = start(work!.replace(' &', ''), endpoints);
    const submitter = start(`${submit} ${TEXTS.join(' ')}`, endpoints);
    await Promise.race([submitter.printed(/olleH/), worker.ended]);
    await leader.end('SIGKILL');
    const { stdout, stderr } = await Promise.race([submitter.ended, worker.ended]);
    expect(stdout.trim().split('\n'), stderr).toEqual(
      ['Hello', ...TEXTS].map((text) => [...text].reverse().join('')),
    );
    expect(stderr).toContain('trying the next node');

    const client = cluster.client();
    onTestFinished(() => client.close());
    const attempts: number[] = [];
    for await (const job of client.list({ function: 'reverse' })) attempts.push(job.attempt);
    expect(attempts).toEqual(Array(TEXTS.length + 1).fill(1));

    const run = (text: string) => client.run('reverse', text, { retry: { maxAttempts: 1 } }).result;
    await expect(run('deep')).rejects.toThrow(/Stack/);
    await expect(run('odd')).rejects.toThrow(/M.M.M/);
    expect((await (await run('ab'.repeat(2_500_000))).text()) === 'ba'.repeat(2_500_000)).toBe(true);
    expect((await start(`${submit} grow`, endpoints).ended).stdout.length).toBe(
      'olleH\n\n'.length + 5_000_000,
    );
    const { jobId } = await client.submit('reverse', 'endless');
    await expect.poll(async () => (await client.get(jobId)).state).toBe('running');
    const stopped = await worker.stop('SIGTERM');
    expect(await client.get(jobId), stopped.stderr).toMatchObject({ state: 'queued', attempt: 0 });
  },
);
