/** Creates the jobs that the ends of other jobs call for. That waits until the step with the end is complete. */

import { fallbackOfDefinitions, withFallback } from '../../../shared/base/time/retries.js';
import { bodyLength } from '../encoding/bodies.js';
import { settle } from '../groups/settle.js';
import { matchAll } from '../matching/match.js';
import { digestWithTrace } from '../repeats/repetition.js';
import type { FailureNotice, State } from '../state.js';
import { mix32 } from '../tables/hash.js';
import { passOnMessages, startJob } from './messages.js';
import { SubmittedSpec } from './spec.js';

const NORMAL_PRIORITY = 1;

export function followUp(state: State): void {
  passOnMessages(state);
  for (let next = state.failureNotices.shift(); next !== undefined; next = state.failureNotices.shift()) {
    startHandler(state, next);
    settle(state);
    matchAll(state);
    passOnMessages(state);
  }
}

/** The job takes the place of the failed one, so no limit refuses it. It is retried like a background job of a definition. */
function startHandler(state: State, notice: FailureNotice): void {
  const { failedId, body } = notice;
  const content = { body, uniqueKey: '', payloadBlob: null, priority: NORMAL_PRIORITY, key: '' };
  const spec = Object.assign(new SubmittedSpec(), failedId, {
    digest: digestWithTrace(notice, content, ''),
    seed: mix32(failedId.d),
    flags: NORMAL_PRIORITY,
    retry: withFallback(null, fallbackOfDefinitions(state.settings, false)),
    body,
    payloadBytes: bodyLength(body),
  });
  startJob(state, notice, spec);
}
