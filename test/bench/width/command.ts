import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { Client } from '../../../src/sdk/client/index.js';
import { ENTRY } from '../../support/root.js';
import { each, range, type Scenes, scheduleList, TEXT, UNIT_BYTES } from './scenes.js';

/** The commands that `gearmesh work` runs. */
const WORKERS = {
  process: ['cat'],
  payload: ['wc', '-c'],
  result: ['sh', '-c', 'head -c "$(cat)" /dev/zero'],
};

/** Returns the output of the command. Rejects if it fails. */
async function gearmesh(args: readonly string[], input: string | Buffer = ''): Promise<Buffer> {
  const child = spawn(process.execPath, [ENTRY, ...args]);
  child.stdin.end(input);
  const [output, errors, [code]] = await Promise.all([
    buffer(child.stdout),
    buffer(child.stderr),
    once(child, 'close'),
  ]);
  if (code !== 0) throw new Error(`gearmesh ${args.join(' ')} has exited with ${code}: ${errors}`);
  return output;
}

async function json<T>(args: readonly string[], input?: string): Promise<T> {
  return JSON.parse((await gearmesh([...args, '--json'], input)).toString());
}

export async function commandScenes(): Promise<Scenes> {
  const client = new Client();
  for (const [name, command] of Object.entries(WORKERS)) {
    const args = ['work', `command-${name}`, '--quiet', '--concurrency', '4', '--', ...command];
    spawn(process.execPath, [ENTRY, ...args], { stdio: 'ignore' });
    await client.run(`command-${name}`, '1').result;
  }
  return {
    process: (fn, n) => each(n, async () => (await (await client.run(fn, TEXT).result).text()) === TEXT),
    async batch(fn, n) {
      const lines = range(n, () => `${TEXT}\n`).join('');
      return (await json<{ created: number }>(['submit', fn, '--lines', '--again', `${Date.now()}`], lines))
        .created;
    },
    'cancel-all': async (fn) =>
      (await json<{ jobs: number }>(['jobs', 'cancel', '--function', fn, '--yes'])).jobs,
    async list(fn, n) {
      const table = await gearmesh([
        'jobs',
        'list',
        '--function',
        fn,
        '--state',
        'queued',
        '--limit',
        `${n}`,
      ]);
      return table.toString().split(fn).length - 1;
    },
    export: async (fn) =>
      (await gearmesh(['jobs', 'export', '--function', fn, '--state', 'queued'])).toString().split('\n')
        .length - 1,
    async schedules(fn, n) {
      const apply = (count: number): Promise<{ removed: unknown[] }> =>
        json(
          ['schedules', 'apply', '-', '--allow-empty'],
          JSON.stringify({ set: fn, schedules: scheduleList(fn, count) }),
        );
      await apply(n);
      return (await apply(0)).removed.length;
    },
    payload: async (fn, n) =>
      Number(await gearmesh(['submit', fn, '--wait'], Buffer.alloc(n * UNIT_BYTES))) / UNIT_BYTES,
    result: async (fn, n) =>
      (await gearmesh(['submit', fn, `${n * UNIT_BYTES}`, '--wait'])).length / UNIT_BYTES,
  };
}
