import { describe, expect, it } from 'vitest';
import { headline, TextEnds } from '../../../../src/shared/base/text/report-text.js';
import { cutText } from '../../../../src/shared/common/cut-text.js';

describe('TextEnds', () => {
  it.each([1, 7, 51, 1_000])('gives the cut of the whole text for chunks of %i bytes', (size) => {
    for (let length = 0; length < 200; length++) {
      const text = Array.from({ length }, (_, i) => [...'aé鍵🔑z'][(i * i) % 5]).join('');
      const bytes = Buffer.from(text);
      const ends = new TextEnds(100);
      for (let at = 0; at < bytes.length; at += size) ends.add(bytes.subarray(at, at + size));
      expect(ends.text()).toBe(cutText(text, 100));
    }
  });

  it('stays within its limit if it replaces invalid bytes', () => {
    expect(new TextEnds(40).add(Buffer.of(0x61, 0xff)).text()).toBe('a\ufffd');
    expect(new TextEnds(40).add(Buffer.alloc(500, 0xff)).text()).toBe(
      '??????????? [478 bytes cut] ???????????',
    );
  });
});

it.each([
  [
    'smtplib.SMTPServerDisconnected: closed',
    'Traceback (most recent call last):\n  File "a.py", line 1, in f\n    g()\nOSError: reset\n\n' +
      'During handling of the above exception, another exception occurred:\n\n' +
      'Traceback (most recent call last):\r\n  File "a.py", line 3, in f\r\n    h()\r\n    ^^^\r\n' +
      'smtplib.SMTPServerDisconnected: closed\r\nmore text\r\n',
  ],
  [
    'TypeError: fetch failed',
    "a.js:1\nthrow new Error('x');\n^\n\nTypeError: fetch failed\n    at a.js:1:7\n",
  ],
  ['java.io.IOException: full', 'java.io.IOException: full\n\tat A.b(A.java:1)\nCaused by: BError: c\n'],
  ['panic: nil map', 'starting\npanic: nil map\n\ngoroutine 1 [running]:\n'],
  ['it broke', '\n \x1b[31mit\0broke\x1b[0m\nsecond line'],
  ['', ' \n\0'],
])('the headline is "%s"', (expected, report) => {
  expect(headline(report)).toBe(expected);
});
