/** Scenarios of submissions and results. */
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import {
  type JobEvent,
  JobEventKind,
  type JobSpec,
  SubmitResult,
} from '../../../proto/gen/gearmesh/v1/job.js';
import { NonRetryableError } from '../../../src/sdk/worker/index.js';
import { Gate } from '../../support/gate.js';
import { noLeader, refusal } from '../../unit/sdk/client/scripted-node.js';
import { base64 } from '../adapter-process.js';
import type { Scenario } from '../scene.js';
import type { Call, ResponseOf, ScriptedNodes } from '../scripted-nodes.js';

const SUBMITTING = ['submitJob', 'submitJobs', 'submitStream', 'runJob'];

/** Records each job that is sent by any of the calls for submissions. `hook` may end its call. */
export function submissions(
  nodes: ScriptedNodes,
  hook: (call: Call) => void = () => {},
): (JobSpec & { node: number })[] {
  const sent: (JobSpec & { node: number })[] = [];
  nodes.onRequest = (call, request) => {
    if (!SUBMITTING.includes(call.method)) return;
    const { job, jobs = [job!] } = request as { job?: JobSpec; jobs?: JobSpec[] };
    sent.push(...jobs.map((spec) => ({ ...spec, node: call.node })));
    if (jobs.length > 0) hook(call);
  };
  return sent;
}

/** Returns the results of submissions in a response. */
export function resultsOf({ method }: Call, response: unknown): SubmitResult[] {
  if (method === 'submitJob') return [response as SubmitResult];
  return method === 'submitJobs' || method === 'submitStream'
    ? (response as ResponseOf<'submitJobs'>).results
    : [];
}

/** Returns the events of jobs in a response. */
export function eventsOf({ method }: Call, response: unknown): JobEvent[] {
  if (method === 'runJob' || method === 'watchJob') return [response as JobEvent];
  if (method !== 'submitStream') return [];
  return (response as ResponseOf<'submitStream'>).events.flatMap(({ event }) => event ?? []);
}

export const CLIENT: Record<string, Scenario> = {
  async 'at-most-once'(scene) {
    const nodes = await scene.scripted();
    const adapter = await scene.adapter(nodes.environment);
    await adapter.ask({ do: 'submit', function: 'f', payload: '', at_most_once: true });
    const jobs = await scene.jobs();
    await scene.rule(() => expect(jobs).toMatchObject([{ retry: { atMostOnce: true, maxAttempts: 1 } }]));
  },

  async 'job-id'(scene) {
    const nodes = await scene.scripted();
    const sent = submissions(nodes);
    let lostAt = -1;
    nodes.onResponse = (call, response) => {
      if (lostAt >= 0 || resultsOf(call, response).length === 0) return;
      lostAt = call.node;
      nodes.kill(lostAt);
    };
    const answer = await (await scene.adapter(nodes.environment)).submit();
    const ids = (await scene.jobs()).map(({ id }) => id);
    await scene.rule(() => {
      expect(ids, 'jobs of one submission').toHaveLength(1);
      expect(answer).toMatchObject({ is: 'done', id: ids[0] });
      expect([...new Set(sent.map(({ id }) => id))]).toEqual(ids);
      expect(sent.at(-1)!.node).toBe(1 - lostAt);
    });
  },

  async clock(scene) {
    for (const hours of [1, -1]) {
      const cluster = await scene.real.skewed(hours);
      const answer = await (await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints[0]! })).submit();
      await scene.rule(() => expect(answer).toMatchObject({ is: 'done' }));
      expect(await scene.jobs(cluster)).toMatchObject([{ id: (answer as { id: string }).id }]);
    }
  },

  async reasons(scene) {
    const nodes = await scene.scripted();
    const adapter = await scene.adapter(nodes.environment);
    const message = 'invalid field';
    const errors = [
      refusal(status.UNAVAILABLE, 'NO_LEADER', { message }),
      refusal(status.UNAVAILABLE, 'SHUTTING_DOWN', { message }),
      refusal(status.ABORTED, 'OUTCOME_UNKNOWN', { message, metadata: { outcome: 'UNKNOWN' } }),
    ];
    const sent = submissions(nodes, (call) => errors.length > 0 && call.fail(errors.shift()));
    // Calls for several jobs report errors in their results too.
    nodes.onResponse = (call, response) => {
      const [result] = resultsOf(call, response);
      if (result === undefined || call.method === 'submitJob') return;
      Object.assign(result, SubmitResult.create({ error: noLeader() }));
      nodes.onResponse = () => {};
    };
    const answer = await adapter.submit();
    await scene.rule(() => expect(answer).toMatchObject({ is: 'done', id: sent[0]?.id }));
    for (const reason of ['WRONG_STATE', 'OF_A_LATER_VERSION']) {
      errors.push(
        refusal(status.FAILED_PRECONDITION, reason, { message: 'NO_LEADER: unavailable, try again' }),
      );
      expect(await adapter.submit()).toMatchObject({ is: 'error', reason });
    }
    expect(await scene.jobs()).toHaveLength(1);
  },

  async follow(scene) {
    const nodes = await scene.scripted();
    const adapter = await scene.adapter(nodes.environment);
    const killed = new Gate();
    let following: Call | undefined;
    nodes.onResponse = (call, response) => {
      if (eventsOf(call, response).some(({ kind }) => kind === JobEventKind.STARTED)) following = call;
    };
    await scene.serve('f', async (job) => {
      if (job.text() === 'bad') throw new NonRetryableError('no such file', { code: 'NO_FILE' });
      await killed.passed;
      return 'output';
    });
    const answer = adapter.run();
    const { node } = await scene.until('the client to follow the job', () => following);
    await scene.observe(200);
    nodes.kill(node);
    killed.open();
    await scene.rule(async () =>
      expect(await answer).toMatchObject({ is: 'done', result: base64('output') }),
    );
    expect(await scene.jobs()).toHaveLength(1);
    expect(await adapter.run('bad')).toMatchObject({ is: 'error', reason: 'NO_FILE' });
  },

  async fork(scene) {
    const adapter = await scene.adapter((await scene.scripted()).environment);
    for (const fork of [undefined, true, true, undefined] as const)
      expect(await adapter.submit({ fork })).toMatchObject({ is: 'done' });
    await scene.rule(async () => expect(await scene.jobs()).toHaveLength(4));
  },
};
