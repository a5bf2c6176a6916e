import { expect, it } from 'vitest';
import { ErrorOutput } from '../../../../src/tools/agent/process/error-output.js';
import { OutputTail } from '../../../../src/tools/agent/process/output-tail.js';

function messageOf(text: string, output: ErrorOutput | OutputTail = new ErrorOutput()): string {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += 97) output.write(bytes.subarray(at, at + 97));
  return output.message;
}

const JAVA = '\tat org.shop.billing.Invoices.send(Invoices.java:12)\n';

it.each([
  [
    'Java',
    'Exception in thread "main" shop.Declined: no\nfunds',
    'Caused by: java.io.IOException: gone',
    JAVA,
  ],
  [
    'Ruby',
    "bill.rb:4:in `pay': no\nfunds (Declined)",
    "db.rb:1:in 'Db#get': gone (IOError)",
    "\tfrom /a/b.rb:7:in `call'\n",
  ],
  [
    'PHP',
    'PHP Fatal error:  Uncaught Gone: x in /a.php:7',
    '\nNext Declined: no in /a.php:9',
    '#3 /a/b.php(8): A->b()\n',
  ],
  ['Node.js', 'TypeError: fetch failed', '  [cause]: Error: gone', '    at async file:///a/b.js:3:9\n'],
])('the message of a stack trace of %s has its exceptions, at any depth', (_, first, second, frame) => {
  const trace = (depth: number): string =>
    `${'invoice sent\n'.repeat(50_000)}${first}\n${frame.repeat(depth)}${second}\n${frame.repeat(depth)}`;
  for (const depth of [1, 1_024]) expect(messageOf(trace(depth))).toBe(`${first}\n${second}`);
  expect(messageOf(trace(100), new OutputTail())).toBe(`${first}\n${second}`);
});

it('an exception that the program has survived does not hide its last error', () => {
  const handled = `java.io.IOException: handled\n${JAVA}`;
  expect(messageOf(`${handled}shop.FatalError: last\n${JAVA}`)).toBe('shop.FatalError: last');
  expect(messageOf(`${handled}disk full\n`)).toMatch(/disk full$/);
  expect(messageOf(`${handled}${'sent\n'.repeat(1_000)}disk full\n`)).toMatch(/^[sent\n]+disk full$/);
});

it.each([
  'Traceback (most recent call last):\n  File "a.py", line 1, in f\nOSError: gone',
  'usage:\n  at least one file\n  from a folder\n#1 is missing',
])('other output is the message as it is', (text) => {
  expect(messageOf(`${text}\n`)).toBe(text);
});
