import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SubmitFrame } from '../../../../proto/gen/gearmesh/v1/job.js';
import { SUBMIT_STREAM } from '../../../../src/sdk/client/submission/submit-method.js';

it('a frame from parts has the content that the generated code encodes', () => {
  const job = fc.record({
    function: fc.string(),
    payload: fc.constantFrom(0, 1, 300, 16_383, 70_000).map((length) => Buffer.alloc(length, 'abc')),
    metadata: fc.dictionary(fc.constantFrom('a', 'b'), fc.string()),
  });
  const again = (bytes: Uint8Array) => SubmitFrame.encode(SubmitFrame.decode(bytes)).finish();
  const check = (jobs: object[], frameId: number) => {
    const frame = SubmitFrame.fromPartial({ frameId, jobs, follow: jobs.map((_, i) => i), keepOrder: true });
    return (
      Buffer.compare(again(SUBMIT_STREAM.requestSerialize(frame)), SubmitFrame.encode(frame).finish()) === 0
    );
  };
  fc.assert(fc.property(fc.array(job, { maxLength: 4 }), fc.nat(), check), { seed: 1 });
});

it('a large payload is not copied', () => {
  const payload = Buffer.alloc(16_384);
  expect(SUBMIT_STREAM.requestParts!(SubmitFrame.fromPartial({ jobs: [{ payload }] })).at(-1)).toBe(payload);
});
