import { expect, it } from 'vitest';
import { errorSignature, errorTest } from '../../../src/state/jobs/error-signature.js';
import { SeededRandom } from '../../simulator/random.js';

const signatureOf = (message: string): string => errorSignature({ code: 'Error', message });

it.each([
  ['connect ECONNREFUSED 10.0.0.7:25', 'connect ECONNREFUSED *'],
  ['connect ETIMEDOUT [fe80::1]:443', 'connect ETIMEDOUT [*]:*'],
  ['getaddrinfo ENOTFOUND smtp.example.com', 'getaddrinfo ENOTFOUND *'],
  ['mailbox <ann@example.org> is full.', 'mailbox <*> is full.'],
  ['GET https://example.org/a?b=c&d=e: gone', 'GET *: gone'],
  ['order 01JZ0000000000000000000000 costs 1.50, user_id=42', 'order * costs *, user_id=*'],
  ["no row '3f2b8c1e-aaaa-4bbb-8ccc-0123456789ab' (deadbeef)", "no row '*' (*)"],
  ['response.json is not a function', 'response.json is not a function'],
  ["cannot read 'user.id'", "cannot read 'user.id'"],
  [' two\r\n\tlines\u2028\u202e\u001b', 'two lines'],
  ['Größe überschritten', 'Größe überschritten'],
])('the message %j has the signature %j', (message, masked) => {
  expect(signatureOf(message)).toBe(`Error: ${masked}`);
});

it('a long traceback keeps its last line', () => {
  const frames = 'File "app.py", line 7, in run\n'.repeat(100);
  expect(signatureOf(`Traceback:\n${frames}KeyError: 'name'`)).toMatch(
    /^Error: Traceback: .{20,200} … .* KeyError: 'name'$/,
  );
});

it('a code is compared whole, and may contain colons and digits', () => {
  const error = { code: 'Net::Error2', message: 'port 25' };
  expect(errorTest('Net::Error2', 'Net::Error2: port 587')(error)).toBe(true);
  for (const [code, signature] of [
    ['Error2', ''],
    ['', 'Net::Error3: port *'],
    ['', 'Net::Error2: port'],
    ['', 'Net::Error2:'],
  ] as const)
    expect(errorTest(code, signature)(error)).toBe(false);
  expect([errorTest('', '')(null), errorTest('Error', '')(null)]).toEqual([true, false]);
});

it('every error is selected by its signature and by its own text, and by no other signature', () => {
  const random = new SeededRandom(1);
  const parts = [
    ...' \n.:,;=*@…"()[]<>/?!é',
    'a',
    'fe',
    'xyz',
    '7',
    'http://',
    '.com',
    'deadbeef',
    '\u{1f600}',
  ];
  const draw = () => ({
    code: 'Error',
    message: Array.from({ length: random.pick([0, 2, 8, 30, 900]) }, () => random.pick(parts)).join(''),
  });
  for (let i = 0; i < 3_000; i++) {
    const [error, other] = [draw(), draw()];
    const signature = errorSignature(error);
    const selects = errorTest('', signature);
    expect(selects(error), error.message).toBe(true);
    expect(errorTest('', `Error: ${error.message}`)(error)).toBe(true);
    expect(selects(other)).toBe(errorSignature(other) === signature);
  }
});
