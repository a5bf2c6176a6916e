/** Goal: a reader of the log that stalls does not fill the memory of the agent. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT } from '../../../support/root.js';

const LINES = 20_000;
const WRITER = `const { log } = await import(process.argv[1]);
for (let line = 0; line < ${LINES}; line++) log('x'.repeat(1_000));
console.log(String(process.stderr.writableLength));
process.stderr.once('drain', () => log('last'));`;

it('drops lines while nobody reads the log, and reports their number', async () => {
  const module = pathToFileURL(join(ROOT, 'dist/src/tools/agent/launcher/log.js')).href;
  const child = spawn(process.execPath, ['--input-type=module', '-e', WRITER, module]);
  const [waiting] = await once(child.stdout, 'data');
  const lines = (await text(child.stderr)).trimEnd().split('\n');
  expect(Number(String(waiting))).toBeLessThan(2 << 20);
  const dropped = LINES - lines.filter((line) => line.startsWith('x')).length;
  expect(lines.slice(-2)).toEqual([expect.stringContaining(`: ${dropped}`), 'last']);
});
