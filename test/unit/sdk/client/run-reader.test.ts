import { expect, it } from 'vitest';
import { JobEvent, JobEventKind } from '../../../../proto/gen/gearmesh/v1/job.js';
import { EventReader } from '../../../../src/sdk/client/results/run-reader.js';

const { QUEUED, STARTED, DATA, DATA_GAP, ATTEMPT_FAILED } = JobEventKind;
const data = (attempt: number, lease: number, dataFirst: number, text: string) => ({
  ...{ kind: DATA, attempt, lease, dataFirst },
  data: [...text].map((chunk) => Buffer.from(chunk)),
});
const failure = (seconds: number) => ({ kind: ATTEMPT_FAILED, attempt: 1, failedAt: { seconds, nanos: 0 } });

function shown(events: Partial<JobEvent>[]): string {
  const [reader, seen] = [new EventReader(), [] as string[]];
  for (const event of events)
    reader.read(JobEvent.fromPartial(event), (one) =>
      seen.push(one.type === 'data' ? `${one.chunk}` : one.type),
    );
  return seen.join(' ');
}

const TWO_TURNS = [
  ...[
    failure(1),
    { kind: STARTED, attempt: 2, lease: 7 },
    data(2, 7, 0, 'a'),
    { kind: QUEUED },
    data(2, 7, 1, 'b'),
  ],
  ...[{ kind: STARTED, attempt: 1, lease: 8 }, data(1, 8, 0, 'c')],
];

it('tells repeated attempts apart by their leases, also after a change of the node', () => {
  const again = [failure(1), { kind: STARTED, attempt: 1, lease: 9 }, data(1, 9, 0, 'd')];
  const late = { kind: DATA_GAP, lease: 8, gapFrom: 1, gapTo: 4 };
  expect(shown([...TWO_TURNS, ...again, late, ...again, data(1, 9, 0, 'de'), failure(2)])).toBe(
    'attempt-failed started a queued b started c started d gap e attempt-failed',
  );
});
