/** Scenarios that cut, replace and stall the answer at each step of a submission and of a run. */
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { JobEventKind } from '../../../proto/gen/gearmesh/v1/job.js';
import { ErrorInfo } from '../../../proto/gen/google/rpc/error_details.js';
import { refusal } from '../../unit/sdk/client/scripted-node.js';
import { base64 } from '../adapter-process.js';
import type { Request } from '../protocol.js';
import type { Scenario, Scene } from '../scene.js';
import type { Call } from '../scripted-nodes.js';
import { eventsOf, resultsOf, submissions } from './client.js';

type Step = 'upload' | 'acceptance' | 'end' | 'download';

/** Too large for a message. */
const LARGE = 'x'.repeat(600_000);

const submit = (text: string): Request => ({ do: 'submit', function: 'f', payload: base64(text) });
const run = (name: string): Request => ({ do: 'call', input: { name, numbers: [] } });

/** An SDK may use other calls for a large payload than for a small one. */
const STEPS: readonly (readonly [Request, Step])[] = [
  [submit('small'), 'acceptance'],
  [submit(LARGE), 'upload'],
  [submit(LARGE), 'acceptance'],
  [run('small'), 'acceptance'],
  [run('small'), 'end'],
  [run(LARGE), 'upload'],
  [run(LARGE), 'acceptance'],
  [run(LARGE), 'end'],
  [run(LARGE), 'download'],
];

/** True if the response completes this step for the job with this id. */
function completes(step: Step, call: Call, response: unknown, id: string | undefined): boolean {
  if (step === 'upload' || step === 'download') return call.method === `${step}Payload`;
  const events = eventsOf(call, response).filter(({ jobId }) => jobId === id);
  if (step === 'end') return events.some(({ kind }) => kind === JobEventKind.ENDED);
  return events.length > 0 || resultsOf(call, response).some(({ jobId }) => jobId === id);
}

async function start(scene: Scene, environment: Record<string, string> = {}) {
  const nodes = await scene.scripted();
  await scene.serve('greet', (job) => ({ text: job.text(), sum: 0, language: '' }));
  return { nodes, adapter: await scene.adapter({ ...nodes.environment, ...environment }) };
}

/** Replaces the answer of each step with each fault. The nodes then refuse every request, so that the SDK must report an outcome. */
function replacing(...faults: ((call: Call) => void)[]): Scenario {
  const refused = refusal(status.FAILED_PRECONDITION, 'WRONG_STATE', {
    metadata: { outcome: 'NOT_APPLIED' },
  });
  return async (scene) => {
    const { nodes, adapter } = await start(scene);
    for (const fault of faults) {
      for (const [request, step] of STEPS) {
        const sent = submissions(nodes);
        nodes.onResponse = (call, response) => {
          if (!completes(step, call, response, sent.at(-1)?.id)) return;
          nodes.onRequest = (later) => later.fail(refused);
          fault(call);
        };
        const answer = await adapter.ask(request);
        const outcome = step === 'upload' ? { unknown: false } : { unknown: true, id: sent.at(-1)?.id };
        await scene.rule(() =>
          expect(answer, `fault at the ${step}`).toMatchObject({ is: 'error', ...outcome }),
        );
      }
    }
  };
}

const FOREIGN_INFO = {
  typeUrl: 'type.googleapis.com/google.rpc.ErrorInfo',
  value: ErrorInfo.encode({
    reason: 'QUOTA',
    domain: 'proxy',
    metadata: { outcome: 'NOT_APPLIED' },
  }).finish(),
};

export const OUTCOMES: Record<string, Scenario> = {
  async 'late-answer'(scene) {
    const { nodes, adapter } = await start(scene, { ADAPTER_TIMEOUT_MS: '1000' });
    // A transfer has a time limit of its own, which can be minutes.
    for (const [request, step] of STEPS.filter(([, at]) => at === 'acceptance' || at === 'end')) {
      const sent = submissions(nodes);
      nodes.onResponse = (call, response) => {
        call.isStalled ||= sent.some(({ id }) => completes(step, call, response, id));
      };
      expect(await adapter.ask(request)).toMatchObject({ is: 'error' });
      for (const call of nodes.calls) if (call.isStalled) call.fail();
    }
    // On a busy machine, the time of a call can be over before its job is sent.
    const reported = adapter.all('error', { unknown: true }).map(({ id }) => id);
    const jobs = await scene.jobs();
    await scene.rule(() => expect(reported).toEqual(expect.arrayContaining(jobs.map(({ id }) => id))));
  },

  'lost-answer': replacing((call) => call.fail()),

  'foreign-status': replacing(
    (call) => call.fail({ code: status.RESOURCE_EXHAUSTED, message: 'proxy', details: [] }),
    (call) => call.fail({ code: status.UNIMPLEMENTED, message: 'proxy', details: [] }),
    (call) => call.fail({ code: status.INTERNAL, message: 'proxy', details: [FOREIGN_INFO] }),
  ),
};
