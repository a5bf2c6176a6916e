/**
 * Tools for the tests of an application, for any test framework. `runHandler` tests a handler, `RecordingClient` the code that submits
 * jobs, and `startNode` both together with a real node.
 *
 * @example
 * import { RecordingClient, runHandler, startNode } from 'gearmesh/testing';
 *
 * const { result } = await runHandler(sendMail, send, { to: 'ada@example.com' });
 *
 * const client = new RecordingClient();
 * await signUp(client, 'ada@example.com');
 * assert.deepEqual(client.submitted(sendMail).map((job) => job.input), [{ to: 'ada@example.com' }]);
 *
 * await using node = await startNode();
 * await node.worker().handle(sendMail, send).start();
 * await signUp(node.client, 'ada@example.com');
 * await node.drain();
 *
 * @module gearmesh/testing
 */
export type { HandlerReport, RunHandlerOptions } from './attempt.js';
export type { Surroundings } from './made-up-journal.js';
export { type RecordedJob, RecordingClient } from './recording-client.js';
export { runBatch, runHandler, runSteps, type StepsReport } from './run-handler.js';
export { startNode, type TestNode } from './test-node.js';
