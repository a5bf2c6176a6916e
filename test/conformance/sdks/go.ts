import { join } from 'node:path';
import { GO_ENVIRONMENT, go, hasGo } from '../../support/go.js';
import type { Sdk } from '../sdk.js';
import { GO_BUGS } from './go-bugs.js';

/** The adapter has the race detector, and exits at the first race. */
export const GO: Sdk = {
  name: 'go',
  sources: ['sdk/go'],
  isInstalled: hasGo,
  async build(root, out) {
    const adapter = join(out, 'adapter');
    await go(join(root, 'sdk/go'), ['build', '-ldflags=-s', '-o', adapter, './conformance']);
    return { command: [adapter], environment: GO_ENVIRONMENT };
  },
  skips: {
    fork: 'Go programs do not fork',
    'unknown-option': 'an unknown option does not compile',
    'no-transaction':
      'the module has no driver for PostgreSQL; test/compat/go-outbox.test.ts checks this rule',
  },
  bugs: GO_BUGS,
  bugsInCi: ['held-leases', 'job-id'],
};
