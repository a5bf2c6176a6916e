import type { JobSpec } from '../../src/cluster/state/types.js';

/** The specification of a job of function `f`. */
export function jobSpec(fields: Partial<JobSpec> = {}): JobSpec {
  return {
    id: '',
    function: 'f',
    payload: Buffer.from('payload'),
    payloadBlob: null,
    contentType: '',
    metadata: [],
    priority: 1,
    runAtWall: 0,
    delayMs: 0,
    uniqueKey: '',
    retry: null,
    runTimeoutMs: 0,
    startDeadlineWall: 0,
    retentionMs: -1,
    traceparent: '',
    foreground: false,
    seed: 1,
    ...fields,
  };
}
