import fc from 'fast-check';
import { expect, it } from 'vitest';
import { numberIn, writeMeta } from '../../../../src/cluster/state/encoding/bodies.js';
import { COST_TEXT } from '../../../../src/cluster/state/flow/types.js';
import { ByteWriter } from '../../../../src/shared/base/bytes.js';
import { PROPERTY_SEED } from '../../../support/tier.js';

it('reads exactly the costs that the edges accept', () => {
  const name = fc.constantFrom('cost', 'cos', 'costs', 'most', '');
  const value = fc.oneof(fc.nat().map(String), fc.stringMatching(/^[/-:é]{0,11}$/));
  const meta = fc.record({
    contentType: value,
    traceparent: name,
    metadata: fc.array(fc.tuple(name, value)),
  });
  const property = fc.property(meta, (spec) => {
    const writer = new ByteWriter();
    writeMeta(writer, spec);
    // The payload looks like another entry.
    for (const text of ['cost', '7']) writer.string(text);
    const text = spec.metadata.find(([key]) => key === 'cost')?.[1] ?? '';
    expect(numberIn(writer.view(), Buffer.from('cost'), 9)).toBe(COST_TEXT.test(text) ? Number(text) : null);
  });
  fc.assert(property, { numRuns: 1_000, seed: PROPERTY_SEED });
});
