import { expect, test } from 'vitest';
import { type ControlEvent, ControlParser } from '../../../../src/tools/agent/process/control-lines.js';

function parse(text: string, step: number, isKept = true): ControlEvent[] {
  const events: ControlEvent[] = [];
  const parser = new ControlParser(isKept, (event) => events.push(event));
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += step) parser.push(bytes.subarray(at, at + step));
  parser.end();
  return events;
}

test('the events do not depend on how the bytes are split', () => {
  const text =
    'progress 1 2 für\r\ndata 5\nfail\ndata 0\ndone 2\nü\nprogress x\ndone 0\nretry soon\nretry 2s busy';
  for (let step = 1; step <= text.length; step++) {
    expect(parse(text, step)).toEqual([
      { type: 'progress', done: 1, total: 2, text: 'für' },
      { type: 'data', bytes: Buffer.from('fail\n') },
      { type: 'result', bytes: Buffer.from('ü') },
      { type: 'done' },
      { type: 'log', text: 'progress x' },
      { type: 'done' },
      { type: 'failure', failure: { code: 'RETRY_AFTER', message: 'soon' } },
      { type: 'failure', failure: { code: 'RETRY_AFTER', message: 'busy', delayMs: 2_000 } },
    ]);
  }
});

test('long lines are cut, and long data is split', () => {
  const events = parse(`${'x'.repeat(20_000)}\ndata 70000\n${'y'.repeat(70_000)}`, 999);
  expect(events).toMatchObject([
    { text: 'x'.repeat(8_192) },
    { bytes: { length: 65_536 } },
    { bytes: { length: 4_464 } },
  ]);
});

test('an incomplete result is no answer, and "done" is only a log line without keep', () => {
  expect(parse('done 5\nab', 3)).toEqual([]);
  expect(parse('done 5\n', 3, false)).toEqual([{ type: 'log', text: 'done 5' }]);
});
