/** Goal: each line of a file of supervisord is carried over or named. test/agent/import-references compares with its parser. */
import { expect, it } from 'vitest';
import { decodeText } from '../../../../../src/shared/common/decode-text.js';
import { importSupervisord } from '../../../../../src/tools/agent/importers/supervisord.js';
import { Findings } from '../../../../../src/tools/agent/importers/types.js';

const PROGRAM = '[program:p]\ncommand=/bin/p\nuser=ann\n';

function read(text: string) {
  const findings = new Findings();
  const host = { name: 'h', user: 'root', environment: { GIVEN: 'given' }, read: () => text };
  const { entries } = importSupervisord(['/s'], host, findings);
  return { entries, values: entries[0]?.values, rejected: findings.rejected, notes: findings.lines };
}

it('a program has the defaults of supervisord', () => {
  expect(read(PROGRAM).notes).toEqual([]);
  expect(read(PROGRAM).values).toEqual({
    ...{ run: ['/bin/p'], as: 'ann', directory: '/', environment: { TMPDIR: '/tmp' } },
    ...{ emulate: 'supervisord', 'start-retries': 3 },
    ...{ 'new-privileges': true, restart: 'on-failure', 'kill-after': '10s', overlap: false },
  });
});

it.each([
  ['autorestart=TRUE\nautostart=off', { restart: 'always', autostart: false }],
  ['autorestart=false\nexitcodes=0, 2', { restart: 'never', 'normal-exits': [0, 2] }],
  ['stopsignal=sigquit\nstopasgroup=true\nkillasgroup=true', { 'stop-signal': 'QUIT', 'stop-group': true }],
  ['stopsignal=2\nstartsecs=0\numask=2', { 'stop-signal': 'INT', 'ready-after': '0s', umask: '002' }],
  ['numprocs=3\nnumprocs_start=1', { copies: 3, 'first-copy': 1 }],
  ['directory=/w%(process_num)02d', { directory: '/w00' }],
  ['stdout_logfile=/dev/stdout\nstdout_logfile_maxbytes=0\nstderr_logfile=AUTO', { log: undefined }],
  ['stdout_logfile=NONE\nredirect_stderr=true', { log: '/dev/null' }],
  [
    'stderr_logfile=/e%(process_num)d\nstderr_logfile_maxbytes=0',
    { log: undefined, 'error-log': '/e{copy}' },
  ],
  ['environment=A="{copy}",B=%(process_num)03d', { environment: { A: '{{copy}}', B: '{copy:3}' } }],
])('%j is carried over without a note', (lines, values) => {
  expect(read(PROGRAM + lines)).toMatchObject({ values, notes: [] });
});

it.each([
  ['priority=1', 'priority is left out'],
  ['startretries=1\nautorestart=true', 'never gives up'],
  ['killasgroup=false', 'all processes'],
  ['stdout_syslog=true', 'is left out'],
  ['stopwaitsec=1', 'is unknown.*stopwaitsecs'],
  ['numprocs=0', 'does not start by itself'],
  ['stderr_logfile=/e', 'is not rotated'],
  ['stdout_logfile=NONE', 'is not discarded'],
  ['stdout_logfile=/o\nstdout_logfile_maxbytes=0', 'also gets standard error'],
  ['stderr_logfile=/e\nredirect_stderr=1', 'has no effect'],
  ['environment=A=%(ENV_GIVEN)s', 'present value of GIVEN'],
  ['[group:g]\nprograms=p', 'instead of a group'],
  ['[inet_http_server]\npassword=x', 'replace supervisorctl'],
  ['[include]\nfiles=/no/such/*.conf', ''],
])('%j gets a note', (lines, text) => {
  const { entries, rejected, notes } = read(PROGRAM + lines);
  expect([entries.length, rejected]).toEqual([1, 0]);
  expect(notes).toEqual([expect.stringMatching(text === '' ? '^/s:5: no file matches' : `^/s:4: .*${text}`)]);
});

it.each([
  ['numprocs=many', 'numprocs: expected a whole number'],
  ['autostart=maybe', 'autostart: expected true or false'],
  ['directory=/100%', 'directory: expected %'],
  ['directory=/%(nothing)s', 'no value for'],
  ['directory=/%(ENV_ABSENT)s', 'set the variable ABSENT'],
  ['directory=/%(process_num)d\nnumprocs=2', 'one section for each'],
  ['environment=A=a@b', 'in pair 1$'],
  ['[eventlistener:m]\ncommand=memmon', 'recycle'],
  ['[fcgi-program:f]\ncommand=a', 'FastCGI'],
  ['[programm:q]\ncommand=a', 'expected \\[program:NAME\\]'],
  ['[program:q]', 'no key "command"'],
])('%j is rejected, and the next program is not', (lines, text) => {
  const { entries, rejected, notes } = read(`${PROGRAM}${lines}\n${PROGRAM.replace(':p', ':next')}`);
  expect([entries.at(-1)!.name, rejected]).toEqual(['next', 1]);
  expect(notes).toEqual([expect.stringMatching(`^/s:4: not imported: .*${text}`)]);
});

it('no program is imported without all of its own and inherited settings', () => {
  expect(read('[program:p]\ncommand=/bin/p\nuser ann')).toMatchObject({
    entries: [],
    notes: [expect.stringMatching('^/s:1: not imported: p'), expect.stringMatching('^/s:3: .*KEY=VALUE')],
  });
  expect(read(`[supervisord]\nenvironment=A\nuser=ann\n${PROGRAM}`)).toMatchObject({
    entries: [],
    rejected: 1,
  });
});

it('a file has the same programs however it was saved', () => {
  const text = `; Büro\n${PROGRAM}environment=A="ü",\n  B=2\n`;
  const expected = read(text).entries;
  expect(expected[0]!.values.environment).toMatchObject({ A: 'ü', B: '2' });
  for (const bytes of [
    Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.from(text.replaceAll('\n', ' \t; comment\n    ').trimEnd()),
    Buffer.from(text.replace('command=', 'Command : ').replace('user=', 'user\u00a0=\t')),
  ])
    expect(read(decodeText(bytes, 't')).entries).toEqual(expected);
});
