// @module-tag long
/** Goal: imported times equal those of cronsim, and imported programs equal those that the parser of supervisord finds. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { importSupervisord } from '../../src/tools/agent/importers/supervisord.js';
import { pairsOf, wordsOf } from '../../src/tools/agent/importers/supervisord-values.js';
import { Findings, Rejection } from '../../src/tools/agent/importers/types.js';
import { SeededRandom } from '../simulator/random.js';
import { CliProcess } from '../support/cli.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { byTier, seeds } from '../support/tier.js';
import { Fixture } from './fixture.js';
import { Host, lacks } from './host.js';

const isMissing = !REQUIRED && spawnSync('python3', ['-c', 'import cronsim, supervisor']).status !== 0;

async function reference<T>(question: string, cases: readonly unknown[][]): Promise<T[]> {
  const script = join(ROOT, 'test/agent/import-references.py');
  const running = promisify(execFile)('python3', [script, question], { maxBuffer: 1 << 28 });
  running.child.stdin!.end(JSON.stringify(cases));
  return JSON.parse((await running).stdout);
}

describe.skipIf(lacks() || isMissing)(
  'crontabs (tested only as root, with the Python package cronsim)',
  { tags: 'long/seeds' },
  () => {
    const at = new Fixture();
    const INSTALLED = ['/etc/crontab', '/etc/cron.d'].filter((path) => existsSync(path));
    /** The rules for changes of the clocks, for two day fields, and for steps. */
    const EDGES = [
      ...[
        '30 2 * * *',
        '0 0 * * *',
        '30 23,1 * * *',
        '0,30 2 * * *',
        '0 1-3 * * *',
        '*/20 2 * * *',
        '15 */2 * * sun',
      ],
      ...[
        '0 9 13 * fri',
        '0 9 */2 * 1',
        '0 9 1-31/2 * 1',
        '0 9 1 * */2',
        '0 9 * jan-jun/2 5-7',
        '*/90 2 29-31 * *',
      ],
      ...['@hourly', '@daily', '@weekly', '@monthly', '@yearly'],
    ];
    /** cronsim has no short forms. */
    const LONG_FORMS: Record<string, string> = {
      ...{ '@hourly': '0 * * * *', '@daily': '0 0 * * *', '@midnight': '0 0 * * *', '@weekly': '0 0 * * 0' },
      ...{ '@monthly': '0 0 1 * *', '@yearly': '0 0 1 1 *', '@annually': '0 0 1 1 *' },
    };
    const ZONES = [
      'Europe/Berlin',
      ...byTier([], ['America/Santiago', 'America/New_York', 'Australia/Sydney', 'UTC']),
    ];

    async function timesOf(scheduleId: string, after: number, until: number): Promise<number[]> {
      const seconds: number[] = [];
      while ((seconds.at(-1) ?? after) <= until) {
        const options = {
          after: new Date((seconds.at(-1) ?? after) * 1_000),
          count: seconds.length === 0 ? 2 : Math.min(1_000, 4 * seconds.length),
        };
        const page = await at.client.schedules.preview(scheduleId, options);
        seconds.push(...page.map(({ nominalAt }) => +nominalAt / 1_000));
      }
      return seconds.filter((second) => second <= until);
    }

    it.each(ZONES)(
      'those of the installed packages have the times of cronsim for a year in %s',
      async (zone) => {
        const host = at.host();
        const edges = host.write(
          'edges',
          EDGES.map((times, index) => `${times} root echo ${index}\n`).join(''),
        );
        host.write('agent.yaml', `name: ${zone}\n`);
        const words = [
          'import',
          'crontab',
          ...INSTALLED,
          edges,
          '--system',
          '--paused',
          '--config',
          host.file,
        ];
        const environment = { TZ: zone, GEARMESH_ENDPOINT: at.cluster.endpoints[0]! };
        const { code, stderr } = await new CliProcess(words, { environment }).ended;
        expect(code, stderr).toBe(0);
        expect((await host.cli('check', '--config', host.file)).code).toBe(0);

        // The expected expressions come from the files, not from the import.
        const files = [edges, ...INSTALLED].flatMap((path) =>
          path.endsWith('.d')
            ? readdirSync(path).flatMap((name) => (/^[\w-]+$/.test(name) ? join(path, name) : []))
            : path,
        );
        const written = new Map<string, string>();
        for (const file of files)
          for (const [index, line] of readFileSync(file, 'utf8').split('\n').entries()) {
            const times = /^\s*(@(?!reboot)\w+|[\d*]\S*(\s+\S+){4})/.exec(line)?.[1];
            if (times !== undefined) written.set(`${file}:${index + 1}`, LONG_FORMS[times] ?? times);
          }
        expect(written.size).toBeGreaterThanOrEqual(EDGES.length + (REQUIRED ? 8 : 0));
        const text = readFileSync(host.file, 'utf8');
        const origins = new Map(
          [...text.matchAll(/^ {2}(\S+):\n +# imported from (.*)$/gm)].map(([, name, origin]) => [
            name!,
            origin!,
          ]),
        );
        const schedules = [];
        for await (const one of at.client.schedules.list())
          if (one.function in parse(text).functions) schedules.push(one);
        expect(schedules.map((one) => origins.get(one.function)).sort()).toEqual([...written.keys()].sort());

        const after = Date.UTC(new Date().getUTCFullYear() + 1, 0) / 1_000;
        const until = after + 366 * 86_400;
        const expressions = schedules.map((one) => written.get(origins.get(one.function)!)!);
        const expected = await reference<number[]>(
          'times',
          expressions.map((one) => [one, zone, after, until]),
        );
        for (const [index, { id }] of schedules.entries()) {
          expect(expected[index]!.length).toBeGreaterThan(0);
          expect((await timesOf(id, after, until)).join('\n'), expressions[index]).toBe(
            expected[index]!.join('\n'),
          );
        }
      },
    );
  },
);

describe.skipIf(lacks() || isMissing)(
  'supervisord (tested only as root, with the Python package supervisor)',
  () => {
    const MAIN = `[DEFAULT]
directory = /usr
[supervisord]
environment = SHARED="a, b",LATER=first ; a comment
[include]
files = conf.d/[ab]*.con? %(here)s/none/*
[program:a]
command = /bin/replaced
`;
    const INCLUDED = String.raw`# A comment.
[group:shop]
programs=a, b
[program:a]
COMMAND: /bin/echo "a b" 'c;d' e\ f g#h 100%% %(here)s ; comment
    --next=%(program_name)s/%(group_name)s@%(host_node_name)s

    # a comment between the lines of a value
    --copy=%(process_num)02d/%(numprocs)d %(ENV_SHARED)s %(ENV_OWN)s {copy} "" "\"\x"
numprocs=2
numprocs_start=8
process_name=a%(process_num)d
environment=
  LATER='second',OWN=n%(process_num)s,
  URL="http://a/?b=c#d",
[program:b]
  command=/bin/sh -c "echo $A >>b 2>&1"
  directory=/var
`;

    it('finds the same processes', async () => {
      const host = new Host([]);
      onTestFinished(() => host.remove());
      mkdirSync(join(host.folder, 'conf.d'));
      host.write('conf.d/a.conf', INCLUDED);
      for (const name of ['.a.conf', 'a.conf.bak', 'c.conf'])
        host.write(`conf.d/${name}`, '[program:x]\ncommand=/bin/x');
      const main = host.write('supervisord.conf', MAIN);
      const read = (path: string): string => readFileSync(path, 'utf8');
      const { entries } = importSupervisord(
        [main],
        { name: hostname(), user: 'root', environment: {}, read },
        new Findings(),
      );
      const processes = entries.flatMap(({ values }) =>
        Array.from({ length: Number(values.copies ?? 1) }, (_, index) => {
          const copy = String(Number(values['first-copy'] ?? 0) + index);
          const { TMPDIR, SUPERVISOR_PROCESS_NAME, ...environment } = values.environment as Record<
            string,
            string
          >;
          const text = JSON.stringify({ run: values.run, directory: values.directory, environment });
          return JSON.parse(
            text.replace(
              /\{(\{copy\})\}|\{copy:?(\d?)\}/g,
              (_, literal, width) => literal ?? copy.padStart(Number(width), '0'),
            ),
          );
        }),
      );
      expect(processes).toHaveLength(3);
      expect([processes]).toEqual(await reference('processes', [[main]]));
    });

    it.each(seeds(1, 5))('splits commands and variables in the same way (seed %i)', async (seed) => {
      const random = new SeededRandom(seed);
      const parts = [...'"\'\\ \n#=,a/@ü', 'A=', 'A=', ',B=', ',C="', '"', 'x'];
      const draw = (): string =>
        Array.from({ length: 1 + random.below(8) }, () => parts[random.below(parts.length)]).join('');
      const texts = Array.from({ length: 5_000 }, (_, index) => (index % 2 === 0 ? '' : 'A=') + draw());
      const expected = await reference<{ words: unknown; pairs: unknown }>(
        'values',
        texts.map((text) => [text]),
      );
      const parsed = (parseText: () => unknown): unknown => {
        try {
          return parseText();
        } catch (error) {
          if (error instanceof Rejection) return null;
          throw error;
        }
      };
      let accepted = 0;
      for (const [index, text] of texts.entries()) {
        expect(
          parsed(() => wordsOf(text)),
          text,
        ).toEqual(expected[index]!.words);
        // supervisord also accepts any character in place of a comma, and then misreads the rest.
        const pairs = parsed(() => pairsOf(text));
        if (pairs !== null) expect(pairs, text).toEqual(expected[index]!.pairs);
        if (pairs !== null) accepted++;
      }
      expect(accepted).toBeGreaterThan(200);
    });
  },
);
