/** Goal: the null that Go writes for a nil slice arrives as an empty list, and as nothing else. */
import * as v from 'valibot';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { readJson, type Schema } from '../../../src/model/jobs/schema.js';

const read = async (schema: Schema, text: string, original?: unknown) =>
  readJson('f', 'input', schema, text, false, original);
const tags = z.object({ tags: z.array(z.string()) });

it.for<[Schema, string, unknown]>([
  [z.array(z.int()), 'null', []],
  [z.array(tags), '[{"tags":null},{"tags":["a"]}]', [{ tags: [] }, { tags: ['a'] }]],
  [tags.refine(async () => true), '{"tags":null}', { tags: [] }],
  [v.object({ tags: v.array(v.string()) }), '{"tags":null}', { tags: [] }],
  [z.object({ tags: z.array(z.string()).nullable() }), '{"tags":null}', { tags: null }],
])('reads null as a list: %#', async ([schema, text, expected]) => {
  expect(await read(schema, text)).toEqual(expected);
});

it.for<[Schema, string]>([
  [z.object({ tags: z.string() }), '{"tags":null}'],
  [z.object({ tags: z.array(z.string()).min(1) }), '{"tags":null}'],
  [v.object({ tags: v.object({}) }), '{"tags":null}'],
  [tags, '{}'],
])('rejects other nulls and absent fields with their own error: %#', async ([schema, text]) => {
  await expect(read(schema, text)).rejects.toThrow(/input\.tags: .*(null|undefined)/);
});

it('rejects null at its sender', async () => {
  await expect(read(tags, '{"tags":null}', { tags: null })).rejects.toThrow('input.tags');
});
