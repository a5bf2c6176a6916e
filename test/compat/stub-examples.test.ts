/** Goal: the examples for Java and Ruby work as docs/using/grpc.md shows, while the leader is killed. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks } from '../support/shell-examples.js';

const BLOCKS = codeBlocks(readFileSync(join(ROOT, 'docs/using/grpc.md'), 'utf8'), 'sh');
const TEXTS = Array.from({ length: 200 }, (_, i) => `job${i}`);

it.for([
  ['java', 'mvn -v'],
  ['ruby', 'ruby -r grpc -e 1'],
] as const)(
  '%s runs each job once',
  { timeout: 600_000 },
  async ([language, probe], { skip, onTestFinished }) => {
    skip(!REQUIRED && spawnSync(probe, { shell: true }).status !== 0);
    const cluster = await RealCluster.start({});
    onTestFinished(() => cluster.remove());
    for (const folder of ['proto', `examples/${language}`])
      cpSync(join(ROOT, folder), join(cluster.directory, folder), { recursive: true });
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
  },
);
