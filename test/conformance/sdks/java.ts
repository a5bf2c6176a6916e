import { hasMaven, javaProgram, QUICK_JVM } from '../../support/java.js';
import type { Sdk } from '../sdk.js';

/** The library makes plain calls. Its own tests check the rules for a worker, whose scenarios here script the `Work` stream. */
export const JAVA: Sdk = {
  name: 'java',
  sources: ['sdk/java'],
  isInstalled: hasMaven,
  // On a socket for IPv6, the address 0.0.0.0 of the scenario `proxy` would not lead to 127.0.0.1.
  build: async () => ({
    command: await javaProgram('Adapter', [...QUICK_JVM, '-Djava.net.preferIPv4Stack=true']),
  }),
  only: [
    ...['job-id', 'clock', 'reasons', 'lost-answer', 'foreign-status', 'late-answer', 'follow'],
    ...['at-most-once', 'json', 'upload', 'download', 'checksum', 'environment', 'tls'],
    ...['plain-token', 'proxy', 'killed-nodes', 'paused-node', 'paused-worker'],
    ...['worker-policy', 'failure-handler', 'swallowed-error', 'namespace-variable', 'rejected-batch'],
    ...['no-transaction', 'changed-value', 'large-integer', 'invalid-result'],
  ],
  bugs: {},
  bugsInCi: [],
  tags: ['long/java'],
};
