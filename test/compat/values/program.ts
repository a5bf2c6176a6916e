/** The portable types in TypeScript. ../values.test.ts describes what this program does. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { Client, defineJob } from '../../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';

const ROWS: Record<string, readonly [z.ZodType, unknown]> = {
  bytes: [z.base64(), Buffer.from('fbfffe01', 'hex').toString('base64')],
  'large integer': [z.string(), String(2n ** 63n - 1n)],
  decimal: [z.string(), '12345678901234567.10'],
  instant: [z.coerce.date(), new Date('2030-01-31T12:00:00.123Z')],
  duration: [z.int(), 5_000],
  'empty list': [z.array(z.string()), []],
  'no value': [z.string().nullish(), null],
};

function define(row: string, language: string) {
  const box = z.object({ value: ROWS[row]![0] });
  return defineJob(`${row}/${language}`, { input: box, result: box });
}

const [client, worker] = [new Client(), new Worker()];
for (const [row, [, value]] of Object.entries(ROWS)) {
  worker.handle(define(row, 'typescript'), ({ input }) => {
    if (!isDeepStrictEqual(input.value, value))
      throw new NonRetryableError(`received ${inspect(input.value)}`);
    return { value };
  });
}
await worker.start();
for (const [row, [, value]] of Object.entries(ROWS)) {
  for (const to of process.argv.slice(2)) {
    const problem = await client
      .run(define(row, to), { value })
      .result.then(
        (got) => (isDeepStrictEqual(got.value, value) ? '' : `returned ${inspect(got.value)}`),
        String,
      );
    console.log(JSON.stringify({ row, to, problem }));
  }
}
