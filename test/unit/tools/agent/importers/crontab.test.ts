/** Goal: a crontab has the meaning that Debian's cron gives it, and each other line is named. */
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { decodeText } from '../../../../../src/shared/common/decode-text.js';
import { entriesText } from '../../../../../src/tools/agent/importers/agent-file.js';
import { type CronOptions, cronEntries } from '../../../../../src/tools/agent/importers/cron-entries.js';
import { readCrontab } from '../../../../../src/tools/agent/importers/crontab.js';
import { Findings } from '../../../../../src/tools/agent/importers/types.js';
import { withParameters } from '../../../../../src/tools/agent/launcher/parameters.js';
import { SeededRandom } from '../../../../simulator/random.js';
import { seeds } from '../../../../support/tier.js';

const OPTIONS: CronOptions = {
  ...{ set: 'cron/h/t', timeZone: 'Europe/Berlin', overlap: 'skip' },
  ...{ isPaused: false, nowWall: Date.UTC(2030, 0) },
};

function read(text: string, user: string | null = 'ann', more: Partial<CronOptions> = {}) {
  const findings = new Findings();
  const lines = readCrontab('t', text, user ?? undefined, findings);
  const entries = cronEntries(lines, { ...OPTIONS, ...more }, findings);
  return {
    lines,
    entries,
    rejected: findings.rejected,
    notes: findings.lines.filter((line) => line.startsWith('t:')),
  };
}

describe('a line', () => {
  it('becomes a function of its user, and a schedule with one attempt', () => {
    const { entries, notes } = read(
      'PATH=/opt\n09,39 *  * * *\tbin  cd /srv && php bin/clean.php >/dev/null 2>&1\n',
      null,
    );
    expect(notes).toEqual([]);
    expect(entries).toMatchObject([
      {
        name: expect.stringMatching(/^cron\/h\/t\/clean-[\da-f]{4}$/),
        values: {
          run: ['/bin/sh', '-c', 'cd /srv && php bin/clean.php >/dev/null 2>&1'],
          as: 'bin',
          environment: { PATH: '/opt', SHELL: '/bin/sh', TMPDIR: '/tmp' },
        },
        schedule: {
          cron: '09,39 * * * *',
          timeZone: 'Europe/Berlin',
          retry: { maxAttempts: 1 },
          overlap: 'skip',
        },
      },
    ]);
  });

  it('keeps its name if its times or other lines change, and shares it with no other line', () => {
    const names = (text: string): string[] => read(text).entries.map(({ name }) => name);
    const [a, b, again] = names('@daily job a\n@daily job b\n@hourly job a');
    expect(new Set([a, b, again]).size).toBe(3);
    expect(names('# new\n5 4 * * * job b\n@daily job a')).toEqual([b, a]);
  });

  it.each([
    ["PGPASSWORD='s3cret' pg_dump shop", 'pg_dump'],
    ['A="s3 cret" B=s3/cret /usr/bin/env C=s3\\ cret /opt/dump.sh', 'dump'],
    ["export A='s3;cret'; cd /srv && nice -n 5 php artisan s3cret", 'artisan'],
    ['A=$(echo s3cret) flock -n /run/a.lock timeout 5m "/opt/job"', 'job'],
    ['$MYSQL -p s3cret', 'command'],
    ['./2fa s3cret', 'command'],
    ["sh -c 'login a/s3cret'", 'command'],
  ])('%s has no password in its name', (line, name) => {
    expect(read(`@daily ${line}`).entries[0]!.name).toMatch(new RegExp(`^cron/h/t/${name}-[\\da-f]{4}$`));
  });

  it.each([
    ['* * * * *', '1m'],
    ['*/25 * * * *', '10m'],
    ['0 1,23 * * mon', '120m'],
    ['@hourly', '60m'],
    ['@monthly', '1440m'],
  ])('a job of %s may start up to %s late', (times, wait) => {
    const { values } = read(`${times} a`, 'ann', { overlap: 'allow' }).entries[0]!;
    expect(values['start-within']).toBe(wait);
  });

  it('does not start @reboot while the import is paused', () => {
    expect(read('@reboot a', 'ann', { isPaused: true }).entries[0]!.values.autostart).toBe(false);
  });

  it('has the variables above it', () => {
    const text = `A = b c  \nB=" x"\nC='"q"'\nD=b # c\nE=a"b"\nF=""\nLOGNAME=x\nSHELL=/bin/bash\n@daily a\nA=2\n@daily b`;
    const { lines, entries } = read(text);
    expect(lines[0]!.variables).toEqual({
      A: 'b c',
      B: ' x',
      C: 'q',
      D: 'b # c',
      E: 'a"b"',
      F: '',
      SHELL: '/bin/bash',
    });
    expect(lines[1]!.variables.A).toBe('2');
    expect(entries[0]!.values.run).toEqual(['/bin/bash', '-c', 'a']);
  });

  it.each([
    [String.raw`date +\%F`, 'date +%F', ''],
    [String.raw`a\\b c\d e\\\%f # g`, String.raw`a\b c\d e\%f # g`, ''],
    ['cat%a%%', 'cat', 'a\n\n'],
    [String.raw`cat%a\\b%c\d\%e\\%f`, 'cat', 'a\\\\b\nc\\d%e\\%f\n'],
  ])('%s has the command %s', (text, command, input) => {
    expect(read(`@daily ${text}`).lines).toMatchObject([{ command, input }]);
  });

  it.each([
    ['MAILTO=ops', 'no mail is sent'],
    ['RANDOM_DELAY=5', 'has no effect'],
    ['TZ=Asia/Tokyo', 'not to their times'],
    ['CRON_TZ=Asia/Tokyo', "Debian's cron ignores it"],
    ['*/90 1 * * * a', 'only the first value'],
    ['0,30 2 * * * a', 'share one job'],
    ['0 2,3 * * * a', 'share one job'],
    ['@reboot a', 'at each start of the agent'],
    ['@daily date +%F', 'standard input'],
    ['@daily a & b', 'background'],
    ['@daily flock -n /tmp/a a', 'cron ignores the exit code'],
    ['@daily test -x a && a', 'counts as failed'],
  ])('%s gets a note', (line, text) => {
    expect(read(`\n${line}`)).toMatchObject({
      rejected: 0,
      notes: [expect.stringMatching(`^t:2: .*${text}`)],
    });
  });

  it.each([
    'MAILTO=""',
    '30 2 * * * a',
    '*/5 2 * * * a',
    '@daily a && b &>c',
    '@daily test -x a && a || b',
    '@daily a &',
  ])('%s gets no note', (line) => expect(read(line).notes).toEqual([]));

  it.each([
    ['60 * * * * a', 'minute: expected'],
    ['5/10 * * * * a', 'minute: expected'],
    ['*/0 * * * * a', 'minute: expected'],
    ['0 22-2 * * * a', 'write 22-23,0-2'],
    ['0 0 * * sat-sun a', 'descending range'],
    ['0 0 * * 5#3 a', 'day of week: expected'],
    ['0 0 L * * a', 'day of month: expected'],
    ['0 0 30 2 * a', 'would never run'],
    ['0 0 * * a b', 'day of week: expected'],
    ['0 0 * * *', 'and a command'],
    ['@every 5m a', 'expected one of'],
    ['export A=b', 'expected NAME=VALUE'],
    ['A="b', 'closing quote'],
    ['A.B=c', 'name of a variable'],
  ])('%s is rejected, and the next line is not', (line, text) => {
    const { entries, rejected, notes } = read(`${line}\n@daily next`);
    expect([entries.length, rejected]).toEqual([1, 1]);
    expect(notes).toEqual([expect.stringMatching(`^t:1: not imported: .*${text}`)]);
  });

  it('has the time zone of CRON_TZ, which must exist', () => {
    const { entries, notes } = read('CRON_TZ=Asia/Tokyo\n@daily a\nCRON_TZ=Mars\n@daily b');
    expect(entries.map(({ schedule }) => schedule!.timeZone)).toEqual(['Asia/Tokyo']);
    expect(notes.at(-1)).toMatch(/^t:4: not imported: CRON_TZ/);
  });
});

it('a crontab has the same entries however it was saved', () => {
  const text = '# Büro\nA=ü\n30 2 * * mon root  echo ü\n';
  const entriesOf = (bytes: Buffer) => read(decodeText(bytes, 't'), null).entries;
  const expected = entriesOf(Buffer.from(text));
  expect(expected).toHaveLength(1);
  for (const bytes of [
    Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.from(text.trimEnd()),
    Buffer.from(text.replaceAll('\n', ' \t\n  ')),
    Buffer.from(text.replace('30 2 *', '30\u00a02\t*')),
  ])
    expect(entriesOf(bytes)).toEqual(expected);
});

it.each(seeds(1, 22))(
  'any command reaches the shell unchanged, and any other line is named (seed %i)',
  (seed) => {
    const random = new SeededRandom(seed);
    const draw = (parts: readonly string[], most: number): string =>
      Array.from({ length: 1 + random.below(most) }, () => parts[random.below(parts.length)]).join('');
    for (let round = 0; round < 300; round++) {
      const command = `x${draw([...'{}{}$ a.%\\"\'#:,[]*&!|>ü\t', '{a}', '{copy}'], 12)}x`;
      const { entries } = read(`@daily ${command.replace(/[\\%]/g, '\\$&')}`);
      const { run } = Object.values<{ run: string[] }>(
        parse(entriesText(entries), { schema: 'failsafe' }).functions,
      )[0]!;
      expect(withParameters(run, {}, {})).toEqual(['/bin/sh', '-c', command]);

      const line = draw(
        ['* ', '* ', '* ', '1', '5 ', '*/', '-', ',', 'mon ', '@daily ', '%', 'a', '99', '\\'],
        12,
      );
      const other = read(line);
      expect(other.entries.length + other.rejected, line).toBe(1);
    }
  },
);
