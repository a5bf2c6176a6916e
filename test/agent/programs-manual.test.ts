/** Goal: the examples of docs/using/programs.md work as printed. */
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { freePorts } from '../support/ports.js';
import { ENTRY, ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks, outputPattern } from '../support/shell-examples.js';
import { Fixture } from './fixture.js';
import { eventually, lacks } from './host.js';

const PAGE = readFileSync(join(ROOT, 'docs/using/programs.md'), 'utf8');

describe.skipIf(lacks('php'))('docs/using/programs.md (tested only as root, with PHP)', () => {
  const at = new Fixture();

  it('runs, reloads and restarts the Gearman worker', async () => {
    const host = at.host();
    const { grpc, gearman } = at.cluster.node('n1');
    const port = String((await freePorts(1))[0]);
    const page = PAGE.replaceAll('/srv/shop', host.folder)
      .replaceAll('4730', port)
      .replace('n1:7730, n2:7730, n3:7730', grpc)
      .replace(/^gearman: (.*)/m, `gearman: { listen: $1, nodes: [${gearman}] }`);
    mkdirSync(join(host.folder, 'current'));
    host.write('current/worker.php', codeBlocks(page, 'php')[0]!);
    host.write('agent.yaml', codeBlocks(page, 'yaml')[0]!);
    await host.start();
    await host.copies('shop', 2);
    await eventually(async () => (await at.client.queues.get('reverse')).workers === 2);
    await eventually(async () => (await host.programStatus('shop')).problem === '');

    const steps = codeBlocks(page, 'console')
      .join('\n')
      .split(/^\$ /m)
      .slice(1)
      .map((step) => step.split('\n'));
    const script = [
      'set -e; umask 022',
      `gearmesh() { '${process.execPath}' '${ENTRY}' "$@"; }`,
      ...steps.map(([line]) => `${line}\nprintf '\\0'`),
    ];
    const environment = { GEARMESH_ENDPOINT: grpc, GEARMESH_AGENT_DIR: host.runtime };
    const { code, stdout, stderr } = await new ShellLine(script.join('\n'), { cwd: host.folder, environment })
      .ended;
    expect(code, stdout + stderr).toBe(0);
    const outputs = stdout.split('\0');
    for (const [i, [line, ...shown]] of steps.entries())
      expect(outputs[i]!.trim(), line).toMatch(outputPattern(shown));
  });

  it('runs the file of the frameworks, with a script in place of each', async () => {
    const host = at.host();
    const file = codeBlocks(PAGE, 'yaml')[1]!.replace(/\/(srv\/app|usr\/bin)/g, host.shared);
    const script = '#!/bin/sh\necho "$* $MESSENGER_CONSUMER_NAME"; echo ready >&3; exec sleep 1000';
    for (const [, program] of file.matchAll(/(?<=run: \[|php, )(\/[^,]+)/g)) {
      mkdirSync(dirname(program!), { recursive: true });
      host.write(program!.slice(host.folder.length), script, 0o755);
    }
    mkdirSync(join(host.shared, 'storage/logs'), { recursive: true });
    host.write('shared/storage/logs/worker.log', '', 0o666);
    host.write('agent.yaml', file);
    await host.start();
    expect(await host.lines('storage/logs/worker.log', 8)).toHaveLength(8);
    const lines = [
      '--limit=100 consumer_01',
      '-n worker0@%h',
      '--bind 127.0.0.1:8001',
      'sidekiq -e production',
    ];
    await eventually(() => lines.every((line) => host.log.includes(line)));
    expect(await host.reload()).toBe('');
    expect(host.log).not.toContain('warning');
  });
});
