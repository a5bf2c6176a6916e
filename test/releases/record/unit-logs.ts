import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ShortLog } from '../../support/releases/rule-logs.js';

const OUTPUT = 'unit-logs.jsonl';
/** A test ends when its log exceeds one of these limits. */
const ENTRIES_MAX = 250;
const BYTES_MAX = 60_000;

const CONFIG = {
  test: {
    include: ['test/unit/cluster/state/*.test.ts'],
    // They generate their input, or measure a cost.
    exclude: [
      '**/{*-cost,*-properties,*-random,calendar,error-signature,malformed,memory,page,tables}.test.ts',
    ],
    setupFiles: ['capture.mjs'],
    isolate: false,
    maxWorkers: 1,
  },
};

/** Runs in the checkout before each test file, and appends the entries that each state machine applies to `OUTPUT`. */
const CAPTURE = `
import { appendFileSync } from 'node:fs';
import { afterEach } from 'vitest';
import { createCore } from './src/cluster/state/core.ts';

const prototype = Object.getPrototypeOf(createCore({ payloads: {}, clusterName: 'test' }));
const apply = (prototype.plainApply ??= prototype.apply);
const logs = new Map();
prototype.apply = function (index, entry, effects) {
  if (index === 1) logs.set(this, { level: this.level, settings: this.settings, entries: [], bytes: 0 });
  const log = logs.get(this);
  if (log?.entries.length === index - 1) {
    log.bytes += entry.length;
    if (index > ${ENTRIES_MAX} || log.bytes > ${BYTES_MAX}) throw new Error('the log is long enough');
    log.entries.push(Buffer.from(entry).toString('base64'));
  }
  apply.call(this, index, entry, effects);
};
afterEach(({ task }) => {
  for (const { bytes, ...log } of logs.values())
    appendFileSync('${OUTPUT}', JSON.stringify({ source: task.name, ...log }) + '\\n');
  logs.clear();
});
`;

/** Runs the unit tests of the state machine in a checkout, and returns the logs that they apply. Failed tests contribute too. */
export function logsOfUnitTests(checkout: string): ShortLog[] {
  writeFileSync(join(checkout, 'capture.mjs'), CAPTURE);
  writeFileSync(join(checkout, 'capture.config.mjs'), `export default ${JSON.stringify(CONFIG)};`);
  writeFileSync(join(checkout, OUTPUT), '');
  const words = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'capture.config.mjs'];
  const { stderr } = spawnSync(process.execPath, words, { cwd: checkout, maxBuffer: 2 ** 28 });
  const lines = readFileSync(join(checkout, OUTPUT), 'utf8').split('\n').slice(0, -1);
  if (lines.length === 0) throw new Error(`the unit tests of the release applied no entry:\n${stderr}`);
  return lines.sort().map((line) => JSON.parse(line));
}
