/** Goal: right calls compile, and wrong calls do not. The compiler checks this file; it is never run. */
import * as v from 'valibot';
import { expectTypeOf } from 'vitest';
import { z } from 'zod';
import {
  type Client,
  defineJob,
  type JobDefinition,
  type JobInput,
  type JobResult,
  type SubmitResult,
} from '../../../../src/sdk/client/index.js';
import type { Handler, Worker } from '../../../../src/sdk/worker/index.js';

interface Order {
  id: number;
  placedAt: Date;
  note?: string;
  items: { sku: string; shippedAt?: Date }[];
}
declare const client: Client;
declare const worker: Worker;
declare const order: Order;

const ship = defineJob<Order, { status: 'sent'; at: Date }>('ship', {
  key: (one) => one.placedAt.slice(0, 4),
});
const mail = defineJob('mail', {
  input: z.object({
    to: z.email(),
    at: z.iso
      .datetime()
      .transform((at) => new Date(at))
      .optional(),
    tries: z.number().default(1),
  }),
  result: z.string().transform(Number),
  debounce: { by: (one) => one.tries, ms: 1 },
});
const count = defineJob('count', { input: v.pipe(v.string(), v.transform(Number)), key: (n) => n.toFixed() });
const sweep = defineJob('sweep');
const to = 'ada@example.com';

// An interface is a payload of the released calls.
client.submit('f', order);
client.submit('f', [order], { key: 'k' });
client.submit('f');
client.submit('f', undefined, {});
client.submitMany([{ function: 'f', payload: order }, { function: 'g' }]);
client.schedules.create({ cron: '@daily' }, 'f', order);
client.update('id', { payload: order });
worker.handle('f', async (_job, ctx) => {
  await ctx.checkpoint(order);
  return order;
});
expectTypeOf(client.run('f', order).result).toEqualTypeOf<Promise<JobResult>>();
expectTypeOf(client.run('f').result).toEqualTypeOf<Promise<JobResult>>();
// @ts-expect-error JSON would lose the content of a promise
client.submit('f', Promise.resolve(order));
// @ts-expect-error and of a map
client.submit('f', new Map());
// @ts-expect-error a function must return a stream
client.submit('f', () => 1);

client.submit(ship, order);
client.submit(mail, { to });
client.submit(count, '7');
client.submit(sweep);
client.submit(sweep, undefined, { delayMs: 1 });
// @ts-expect-error the input is missing
client.submit(mail);
// @ts-expect-error unknown field
client.submit(mail, { to, cc: to });
// @ts-expect-error the caller passes the input of the schema, not its output
client.submit(count, 7);
// @ts-expect-error the job has no input
client.submit(sweep, {});
// @ts-expect-error a key reads a field that does not exist
defineJob<Order>('f', { key: (one) => one.tenant });

expectTypeOf(client.run(ship, order).result).toEqualTypeOf<Promise<{ status: 'sent'; at: string }>>();
expectTypeOf(client.run(mail, { to }).result).toEqualTypeOf<Promise<number>>();
expectTypeOf(client.run(sweep).result).toEqualTypeOf<Promise<unknown>>();
// @ts-expect-error wrong type
client.run(mail, { to: 1 });

const mixed = [
  { function: mail, payload: { to } },
  { function: sweep },
  { function: 'f', payload: 1 },
] as const;
expectTypeOf(client.submitMany(mixed)).toEqualTypeOf<Promise<SubmitResult[]>>();
client.submitMany([order].map((payload) => ({ function: ship, payload })));
client.submitMany([
  ...[order].map((payload) => ({ function: ship, payload })),
  { function: mail, payload: { to } },
]);
client.submitMany([] as JobInput[]);
client.submitMany([]);
client.submitMany([
  // @ts-expect-error the input belongs to the other definition
  { function: mail, payload: order },
  { function: ship, payload: order },
]);
// @ts-expect-error the input is missing
client.submitMany([{ function: mail }]);
// @ts-expect-error wrong type
client.submitMany([1].map((id) => ({ function: mail, payload: { to: id } })));

client.schedules.create({ cron: '@daily' }, sweep);
client.schedules.create({ cron: '@daily' }, { ...mail, debounce: undefined }, { to });
client.schedules.apply('set', [
  { name: 'a', cron: '@daily', function: count, payload: '1', overlap: 'skip' },
  { name: 'b', cron: '@daily', function: 'f' },
]);
// @ts-expect-error wrong type
client.schedules.create({ cron: '@daily' }, count, 1);
// @ts-expect-error wrong type
client.schedules.apply('set', [{ name: 'a', cron: '@daily', function: count, payload: 1 }]);

const flow = client.workflow('w');
flow.job('b', sweep, undefined, { after: flow.map('a', ship, [order]) });
// @ts-expect-error wrong type
flow.map('a', ship, [{ to }]);
// @ts-expect-error the input is missing
flow.job('a', ship);

worker.handle(ship, (job) => {
  expectTypeOf(job.input).toEqualTypeOf<{
    id: number;
    placedAt: string;
    note?: string;
    items: { sku: string; shippedAt?: string }[];
  }>();
  return { status: 'sent', at: new Date() };
});
worker.handle(ship, async () => ({ status: 'sent', at: new Date() }));
const send: Handler<typeof mail> = async ({ input }) => `${input.at?.getTime()} ${input.tries.toFixed()}`;
worker.handle(mail, send).handle(sweep, () => {});
// @ts-expect-error the handler belongs to another definition
worker.handle(ship, send);
// @ts-expect-error wrong result
worker.handle(mail, () => 1);
// @ts-expect-error only the job of a definition has an input
worker.handle('f', (job) => job.input);

// An application can wrap the calls.
const enqueue = <Input>(definition: JobDefinition<Input>, input: Input) => client.submit(definition, input);
enqueue(ship, order);
expectTypeOf([ship, mail, count, sweep]).toExtend<JobDefinition[]>();

type Tree = string | Tree[] | { [name: string]: Tree };
worker.handle(defineJob<{ tree: Tree; more: unknown }>('tree'), (job) => job.input.tree satisfies Tree);
