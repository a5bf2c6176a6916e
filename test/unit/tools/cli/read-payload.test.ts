import { PassThrough, Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { readPayload, waitForInput } from '../../../../src/tools/cli/read-payload.js';
import { isPending } from '../../../support/pending.js';
import { testContext } from './context.js';

/** Goal: the command waits until standard input has data, and loses none of it. */
async function all(stream: Readable): Promise<string> {
  let text = '';
  for await (const chunk of stream) text += String(chunk);
  return text;
}

const { signal } = new AbortController();

it('waits for standard input that starts late, and reads all of it', async () => {
  const stdin = new PassThrough();
  const waiting = waitForInput({ stdin, signal });
  expect(await isPending(waiting)).toBe(true);
  stdin.write('a');
  await waiting;
  stdin.end('b');
  expect(await all(stdin)).toBe('ab');
});

it('does not wait for standard input that has data, is empty, has ended or fails', async () => {
  const there = Readable.from(['x']);
  await waitForInput({ stdin: there, signal });
  expect(await all(there)).toBe('x');
  const empty = new PassThrough();
  empty.end();
  await new Promise(setImmediate);
  await waitForInput({ stdin: empty, signal });
  expect(await all(empty)).toBe('');
  await waitForInput({ stdin: empty, signal });
  const broken = new PassThrough();
  const waiting = waitForInput({ stdin: broken, signal });
  broken.destroy(new Error('gone'));
  await waiting;
  await expect(all(broken)).rejects.toThrow('gone');
});

it('stops waiting when its signal is aborted', async () => {
  const stop = new AbortController();
  const context = { stdin: new PassThrough(), signal: stop.signal };
  const waiting = waitForInput(context);
  expect(await isPending(waiting)).toBe(true);
  stop.abort();
  expect(await isPending(waiting)).toBe(false);
  expect(await isPending(waitForInput(context))).toBe(false);
});

it('lets a retry open only a regular file again', () => {
  const { context } = testContext();
  expect(readPayload(context, undefined, process.execPath)).toBeTypeOf('function');
  const device = readPayload(context, undefined, '/dev/null');
  expect(device).toBeInstanceOf(Readable);
  (device as Readable).destroy();
});
