/** The compiler checks this file: it reports each `@ts-expect-error` whose line has no error. */
import { expectTypeOf, test } from 'vitest';
import type { Complete, Exhaustive } from '../../../../src/shared/common/fields.js';

interface Job {
  readonly id: string;
  readonly nominalWall: number;
  readonly uniqueKey?: string;
}

test('each field of an input is carried or listed', () => {
  expectTypeOf<Exhaustive<Job, 'id' | 'nominal_at' | 'unique_key'>>().toEqualTypeOf<Job>();
  expectTypeOf<Exhaustive<Job, 'Gearmesh-Nominal', 'id' | 'uniqueKey'>>().toEqualTypeOf<Job>();
  // @ts-expect-error: a required field is forgotten
  expectTypeOf<Exhaustive<Job, 'nominalAt' | 'uniqueKey'>>();
  // @ts-expect-error: an optional field is forgotten
  expectTypeOf<Exhaustive<Job, 'id' | 'nominalAt'>>();
  // @ts-expect-error: a result with an index signature carries nothing
  expectTypeOf<Exhaustive<Job, string>>();
});

test('a result names its optional fields', () => {
  expectTypeOf<{ id: string; nominalWall: number }>().not.toExtend<Complete<Job>>();
  expectTypeOf<{ id: string; nominalWall: number }>().toExtend<Complete<Job, 'uniqueKey'>>();
});
