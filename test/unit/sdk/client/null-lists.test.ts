/** Goal: null never passes for an empty list. Its error names the nil slice of Go, which is the usual cause. */
import * as v from 'valibot';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { readJson, type Schema } from '../../../../src/shared/model/jobs/schema.js';

const read = async (schema: Schema, text: string, original?: unknown) =>
  readJson('f', 'input', schema, text, original);
const tags = z.object({ tags: z.array(z.string()) });

it.for<[Schema, string]>([
  [z.array(z.int()), 'null'],
  [z.array(tags), '[{"tags":["a"]},{"tags":null}]'],
  [tags.refine(async () => true), '{"tags":null}'],
  [z.object({ tags: z.array(z.string()).default(['a']) }), '{"tags":null}'],
  [v.object({ tags: v.array(v.string()) }), '{"tags":null}'],
])('rejects null as a list, and names the cause: %#', async ([schema, text]) => {
  await expect(read(schema, text)).rejects.toThrow('Go writes a nil slice as null: send an empty slice');
});

it.for<[Schema, string, unknown?]>([
  [z.object({ tags: z.string() }), '{"tags":null}'],
  [tags, '{}'],
  [tags, '{"tags":null}', { tags: null }],
])('does not name Go for other types, absent fields and own values: %#', async ([schema, text, original]) => {
  await expect(read(schema, text, original)).rejects.toThrow(/input\.tags: .*(null|undefined)$/);
});
