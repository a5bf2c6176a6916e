import type { Option } from 'commander';
import { expect, test } from 'vitest';
import { ScheduleFile } from '../../../../src/server/schedule-file/yaml-file.js';
import { ambiguityOf } from '../../../../src/shared/base/time/date-time.js';
import { launcherFlags } from '../../../../src/tools/agent/launcher/arguments.js';
import type { CliCommand } from '../../../../src/tools/cli/command.js';
import { program } from '../../../../src/tools/cli/program.js';
import { gearmesh, testContext } from './context.js';

/** Two values of each kind that flags accept. */
const SAMPLES = [
  ['3s', '4s'],
  ['3', '4'],
  ['30000', '30100'],
  ['0.25', '0.5'],
  ['2030-01-30', '2030-01-31'],
  ['127.0.0.1:3', '127.0.0.1:4'],
  ['a=a', 'b=b'],
  ['3/s', '4/s'],
  ['1h', '2h'],
  ['3MiB', '4MiB'],
  ['03:00', '04:00'],
  ['group:a', 'group:b'],
  ['a', 'b'],
];

/** Calls `visit` for each flag. `parse` returns the value after these arguments, and the warnings that they have caused. */
function eachFlag(
  visit: (option: Option, title: string, parse: (...args: string[]) => [unknown, string]) => void,
): void {
  const { context } = testContext();
  let printed = '';
  context.stderr.write = (text: string) => {
    printed += text;
    return true;
  };
  const walk = (command: CliCommand, path: string): void => {
    for (const option of command.options)
      visit(option, `${path} ${option.flags}`, (...args) => {
        printed = '';
        command.parseOptions(args);
        return [
          command.getOptionValue(option.attributeName()),
          printed + (command.repetitions?.splice(0) ?? ''),
        ];
      });
    for (const child of command.commands) walk(child as CliCommand, `${path} ${child.name()}`);
  };
  walk(program(context), 'gearmesh');
}

function accepts(option: Option, text: string, before?: unknown): boolean {
  try {
    option.parseArg?.(text, before);
    return true;
  } catch {
    return false;
  }
}

/** Returns two valid values: samples, or the words that the flag names as its choices. */
function valuesOf(option: Option): string[] {
  const sample = SAMPLES.find((pair) => pair.every((text) => accepts(option, text)));
  const words = option.argChoices ?? `${option.description} ${expected(option)}`.split(/[^\w-]+/);
  return sample ?? [...new Set(words)].filter((word) => word !== '' && accepts(option, word));
}

function expected(option: Option): string {
  try {
    return String(option.parseArg?.('?', undefined));
  } catch (error) {
    return (error as Error).message;
  }
}

test('each repeated flag keeps both values, rejects the second, or warns that only the last applies', () => {
  const counts = { kept: 0, rejected: 0, warned: 0 };
  eachFlag((option, title, parse) => {
    if (!option.required && !option.optional) return;
    const [first, second] = valuesOf(option);
    expect(first, `${title}: add a sample`).toBeDefined();
    // A flag with only one valid value cannot lose another.
    if (second === undefined) return;
    const [before, silence] = parse(`${option.long}=${first}`);
    expect(silence, title).not.toContain('more than once');
    if (!accepts(option, second, before)) return void counts.rejected++;
    const [after, warnings] = parse(`${option.long}=${second}`);
    const size = (value: unknown) => (typeof value === 'object' ? Object.keys(value!).length : 0);
    const isKept = size(after) > size(before);
    expect(warnings.includes(`${option.long} is given more than once: only `), title).toBe(!isKept);
    counts[isKept ? 'kept' : 'warned']++;
  });
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(10);
});

test.each([
  [
    'access token create a --role worker --role admin',
    '--role is given more than once: only "admin" applies',
  ],
  [
    'submit f --meta a=1 --meta b=1 --meta a=2',
    '--meta is given more than once with the key a: only the last value applies',
  ],
  ['queues limit f --ordered --no-ordered', '--no-ordered contradicts --ordered: only --no-ordered applies'],
  [
    `status --token-file a --token-file ${'s'.repeat(17)}`,
    '--token-file is given more than once: only the last value applies',
  ],
  ['jobs list --since 1h --since 1h --json --json --limit 5 --limit 05', ''],
  ['submit f --at 04/03/2030', '--at 04/03/2030 means 3 April, not 4 March; write a day as YEAR-MONTH-DAY'],
  ['submit f --key 04/03/2030', ''],
])('warns for "%s": %s', async (line, warning) => {
  const { code, err } = await gearmesh([...line.split(' '), '--help']);
  expect([code, err]).toEqual([0, warning && `warning: ${warning}\n`]);
});

test('a node reports a repeated flag with the warnings of its settings', async () => {
  expect(await gearmesh(['server', '--check', '--id', 'a', '--id', 'b'])).toMatchObject({
    code: 0,
    err: 'warning: --id is given more than once: only "b" applies\n',
  });
});

test('the launcher of the agent leaves a repeated flag to the command', () => {
  expect(launcherFlags(['--config', 'a', '--runtime-dir=b'])).toMatchObject({ config: 'a', runtimeDir: 'b' });
  expect(launcherFlags(['--config', 'a', '--config', 'b'])).toBeNull();
});

test('each flag for a time warns of an ambiguous day', () => {
  let count = 0;
  eachFlag((option, title, parse) => {
    const isTime = accepts(option, '04/03/2030') && !accepts(option, '14/13/2030');
    if (!isTime && !/[<-](TIME|DATE)>/.test(option.flags)) return;
    if (!accepts(option, '2030-04-03')) return;
    expect(parse(`${option.long}=04/03/2030`)[1], title).toContain('means 3 April, not 4 March');
    count++;
  });
  expect(count).toBeGreaterThan(10);
});

test.each([
  ['4/3/30', true],
  ['Wed, 04-03-2030 3:00 PM', true],
  ['12:00 04/03/2030', true],
  ['04/04/2030', false],
  ['1/31/2030', false],
  ['2030-04-03', false],
  ['2030/4/3 12:00 -01', false],
  ['3 Apr 2030', false],
  ['3 Apr 2030 (13/1/1)', false],
])('the day of %s is ambiguous: %s', (text, isAmbiguous) => {
  expect(ambiguityOf(text) !== undefined).toBe(isAmbiguous);
});

test('a file of schedules warns of an ambiguous day', () => {
  const text = 'set: s\nschedules:\n  - name: a\n    function: f\n    every: 1h\n    end: 04/03/2030\n';
  expect(new ScheduleFile('file', text)).toMatchObject({
    problems: [],
    warnings: [expect.stringMatching(/^file:6: .*end: means 3 April, not 4 March/)],
  });
});
