import { hasMaven, javaProgram } from '../../support/java.js';
import type { Sdk } from '../sdk.js';

/** The library makes plain calls. Its own tests check the rules for a worker, whose scenarios here script the `Work` stream. */
export const JAVA: Sdk = {
  name: 'java',
  sources: ['sdk/java'],
  isInstalled: hasMaven,
  build: async () => ({ command: await javaProgram('Adapter') }),
  only: [
    ...['job-id', 'clock', 'reasons', 'lost-answer', 'foreign-status', 'late-answer', 'follow'],
    ...['feature-level', 'at-most-once', 'json', 'upload', 'download', 'checksum', 'environment', 'tls'],
    ...['plain-token', 'proxy', 'killed-nodes', 'paused-node', 'paused-worker'],
  ],
  bugs: {},
  bugsInCi: [],
  long: true,
};
