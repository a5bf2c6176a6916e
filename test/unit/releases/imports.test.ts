/** Goal: an agent's file that the importers of a release wrote keeps its meaning, and a later import recognises its entries. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { AgentFile } from '../../../src/tools/agent/launcher/file-format.js';
import { withParameters } from '../../../src/tools/agent/launcher/parameters.js';
import { copyDefinition } from '../../../src/tools/agent/launcher/programs.js';
import { RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { gearmesh } from '../tools/cli/context.js';
import { agentValues } from './agent.js';

describe.each(releasesWith('imports'))("the agent's file that release %s has imported", (version) => {
  const folder = join(RELEASES, version, 'imports');
  const recorded = JSON.parse(readFileSync(join(folder, 'values.json'), 'utf8')) as Required<AgentFile>;
  const read = () => agentValues(join(folder, 'agent.yaml')) as Required<AgentFile>;

  it('yields the same values', () => {
    expect(read()).toEqual(recorded);
  });

  it('yields the commands of the crontab and of supervisord', () => {
    const { functions, programs } = read();
    expect(Object.values(functions).map(({ run }) => withParameters(run, {}, {}))).toContainEqual([
      '/bin/bash',
      '-c',
      "cd /srv && df | awk '{print}' # größe",
    ]);
    const definition = { entry: programs.queue, plan: { firstCopy: 1, range: { max: 2 } } };
    expect(copyDefinition(definition as Parameters<typeof copyDefinition>[0], 2)).toMatchObject({
      entry: { run: ['/bin/sh', '/srv/worker.sh', '--name=w02', 'two words', '{copy}'] },
      environment: { SLOT: '2', RATE: '100%', ANSWER: 'no' },
      program: { log: '/var/log/queue-2.out', stopSignal: 'SIGQUIT', stopsGroup: true },
    });
  });

  // Like the agent, the import needs Linux.
  it.runIf(process.platform === 'linux').each([
    ['crontab', ['--system', '--any-host', '--zone', 'UTC'], 4],
    ['supervisord', [], 2],
  ])('gets only the keys of the emulation in another import of the same %s', async (kind, flags, entries) => {
    const directory = mkdtempSync(join(tmpdir(), 'gearmesh-imports-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [source, file] = [join(directory, kind), join(directory, 'agent.yaml')];
    cpSync(join(folder, kind), source);
    writeFileSync(
      file,
      readFileSync(join(folder, 'agent.yaml'), 'utf8').replaceAll('from /etc', `from ${directory}`),
    );
    const { code, out, err } = await gearmesh([
      'import',
      kind,
      source,
      '--config',
      file,
      '--dry-run',
      ...flags,
      // The default of these releases.
      ...(kind === 'crontab' ? ['--overlap', 'skip'] : []),
    ]);
    expect(code, err).toBe(0);
    const lacksKeys = version === '0.3.0';
    expect((out + err).match(/^(created|changed|removed|unchanged)\b/gm)).toEqual(
      Array(entries).fill(lacksKeys ? 'changed' : 'unchanged'),
    );
    expect(err.match(/before for emulate(, start-retries)?$/gm) ?? []).toHaveLength(lacksKeys ? entries : 0);
  });
});
