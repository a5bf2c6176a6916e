import { expect, it } from 'vitest';
import {
  broadErrorTest,
  errorSignature,
  errorTest,
  exactSignature,
} from '../../../../src/cluster/state/jobs/error-signature.js';
import { SeededRandom } from '../../../simulator/random.js';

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
  ['HTTP/1.1 503 from 10.0.0.7', 'HTTP/1.1 503 from *'],
  ['order 404 has 500 lines', 'order * has * lines'],
  ['order 404 not found', 'order * not found'],
  ['resize -> 500 pixels', 'resize -> * pixels'],
  ['504 Gateway Time-out', '504 Gateway Time-out'],
  ['query returned 404 rows', 'query returned * rows'],
  ['status 404.5, status 4a', 'status *, status *'],
  ['Größe überschritten', 'Größe überschritten'],
])('the message %j has the signature %j', (message, masked) => {
  expect(signatureOf(message)).toBe(`Error: ${masked}`);
});

it.each([
  'Request failed with status code N',
  'HTTP Error N: see https://example.org/7',
  'HTTP N',
  'Error code: N - {"id": 7}',
  'N {"type":"error"}',
  'N status code (no body)',
  'response.status=N',
  '{"statusCode":N}',
  'status:N',
  'Response code N (order 7)',
  'The requested URL returned error: N',
  'server responded with a status of N',
  'webhook 7 failed: N',
  'got N from 10.0.0.7',
  'POST /x -> N',
  'GET https://example.org/7 => N (retry later)',
  'N Server Error: see https://example.org/7',
  'upstream sent N Bad Gateway',
  'N Not Found',
])('the statuses of %j have separate signatures, and * selects all', (text) => {
  const errors = ['404', '503'].map((status) => ({ code: 'Error', message: text.replace('N', status) }));
  const signature = errorSignature(errors[0]!);
  expect(errors.map(errorTest('', signature))).toEqual([true, false]);
  expect(errors.map(broadErrorTest('', signature))).toEqual([true, true]);
  const any = text === 'status:N' ? '*' : text.replace('N', '*');
  expect(errors.map(errorTest('', `Error: ${any}`))).toEqual([true, true]);
});

it.each([
  ['4xx', '403 404'],
  ['4*', '403 404'],
  ['50*', '502 503'],
  ['50X', '502 503'],
  ['5xx', '502 503 524 5xx'],
  ['*', '403 404 502 503 524 5xx'],
])('the status %s selects %s', (pattern, expected) => {
  const selects = errorTest('', `Error: order * failed 3x with status code ${pattern}`);
  const all = ['403', '404', '502', '503', '524', '5xx'];
  const found = all.filter((one) =>
    selects({ code: 'Error', message: `order 412 failed 2x with status code ${one}` }),
  );
  expect(found.join(' ')).toBe(expected);
});

it('a pattern at the start of the message selects only its statuses', () => {
  const selects = errorTest('', 'Api::Fault: 4xx status code (no body)');
  const found = ['429', '503'].filter((one) =>
    selects({ code: 'Api::Fault', message: `${one} status code (no body)` }),
  );
  expect(found).toEqual(['429']);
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
    ...[
      'status',
      'status ',
      ' status 404 ',
      'HTTP/1.1 ',
      'got ',
      '404',
      '503',
      ' -> ',
      ' Bad Gateway',
      ' gone',
    ],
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
    expect(broadErrorTest('', signature)(error)).toBe(true);
    const exact = errorTest('', exactSignature(signature));
    expect([exact(error), exact(other)]).toEqual([true, errorSignature(other) === signature]);
    if (!/\d/.test(errorSignature(other))) expect(selects(other)).toBe(errorSignature(other) === signature);
  }
});
