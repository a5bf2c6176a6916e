import { CommanderError, type Option } from 'commander';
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

/** Calls `visit` for each flag. `parse` returns the value after these arguments, and the messages that they have caused. */
async function eachFlag(
  visit: (option: Option, title: string, parse: (...args: string[]) => [unknown, string]) => void,
): Promise<void> {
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
        try {
          command.parseOptions(args);
        } catch (error) {
          if (!(error instanceof CommanderError)) throw error;
        }
        return [
          command.getOptionValue(option.attributeName()),
          printed + (command.overrides?.splice(0) ?? ''),
        ];
      });
    for (const child of command.commands) walk(child as CliCommand, `${path} ${child.name()}`);
  };
  walk(await program(context), 'gearmesh');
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

test('each repeated flag keeps both values, or is reported', async () => {
  const counts = { kept: 0, reported: 0 };
  await eachFlag((option, title, parse) => {
    if (!option.required && !option.optional) return;
    const [first, second] = valuesOf(option);
    expect(first, `${title}: add a sample`).toBeDefined();
    // A flag with only one valid value cannot lose another.
    if (second === undefined) return;
    const [before, silence] = parse(`${option.long}=${first}`);
    expect(silence, title).not.toContain('more than once');
    const [after, messages] = parse(`${option.long}=${second}`);
    const size = (value: unknown) => (typeof value === 'object' ? Object.keys(value!).length : 0);
    const isKept = size(after) > size(before);
    expect(messages.includes(`${option.long} is given more than once`), title).toBe(!isKept);
    counts[isKept ? 'kept' : 'reported']++;
  });
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(10);
});

test.each([
  ['access token create a --role worker --role admin', '--role is given more than once: give only one'],
  ['submit f --meta a=1 --meta b=1 --meta a=2', '--meta is given more than once with the key a'],
  ['queues limit f --ordered --no-ordered', '--no-ordered contradicts --ordered'],
  ['submit f --lines --key --dry-run', 'the value of --key is the flag --dry-run'],
  ['submit f --key -n staging', 'the value of --key is the flag -n'],
  ['submit f --key --namespace=staging', 'the value of --key is the flag --namespace:'],
  ['submit f --key --help', 'the value of --key is the flag --help'],
  ['submit f caf\ufffd', 'argument 3 is not valid UTF-8'],
])('"%s" is rejected: %s', async (line, problem) => {
  const { code, err } = await gearmesh([...line.split(' '), '--help']);
  expect([code, err]).toEqual([2, expect.stringContaining(problem)]);
});

test.each([
  'jobs list --since 1h --since 1h --json --json --limit 5 --limit 05',
  'submit f --key 04/03/2030 --at 1/31/2030 --delay 0',
  'submit f --key -5 --meta a=--json',
])('"%s" is accepted', async (line) => {
  expect(await gearmesh([...line.split(' '), '--help'])).toMatchObject({ code: 0, err: '' });
});

test('a later flag of a node overrides an earlier one', async () => {
  expect(await gearmesh(['server', '--check', '--id', '?', '--id', 'b'])).toMatchObject({
    code: 0,
    err: 'warning: --id is given more than once: the last one applies\n',
  });
});

test('the launcher of the agent leaves a repeated flag to the command', () => {
  expect(launcherFlags(['--config', 'a', '--runtime-dir=b'])).toMatchObject({ config: 'a', runtimeDir: 'b' });
  expect(launcherFlags(['--config', 'a', '--config', 'b'])).toBeNull();
});

test('each flag for a time rejects an ambiguous day', async () => {
  let count = 0;
  await eachFlag((option, title, parse) => {
    if (!/[<-](TIME|DATE)>/.test(option.flags)) return;
    expect(parse(`${option.long}=04/03/2030`)[1], title).toContain('YEAR-MONTH-DAY');
    expect(accepts(option, '04/03/2030'), title).toBe(false);
    count++;
  });
  expect(count).toBeGreaterThan(10);
});

test('each flag for a duration needs a unit', async () => {
  let count = 0;
  await eachFlag((option, title) => {
    if (!option.flags.includes('DURATION') || title.startsWith('gearmesh server ')) return;
    expect([accepts(option, '3600s'), accepts(option, '3600'), accepts(option, '3000')], title).toEqual([
      true,
      false,
      false,
    ]);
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

test('a file of schedules rejects an ambiguous day', () => {
  const text = 'set: s\nschedules:\n  - name: a\n    function: f\n    every: 1h\n    end: 04/03/2030\n';
  expect(new ScheduleFile('file', text)).toMatchObject({
    problems: [expect.stringMatching(/^file:6: .*end: .*YEAR-MONTH-DAY/)],
  });
});
