import type { Command } from '../../../../src/cluster/state/commands/declare.js';
import type {
  CommandResult,
  FlowChange,
  Outcome,
  Settings,
  SpillOptions,
} from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { type CoreFixture, fail } from './fixture.js';
import { withFlow } from './flow-fixture.js';

export function atRepairLevel(
  settings: Partial<Settings> = {},
  flow: FlowChange = {},
  spill?: SpillOptions,
): CoreFixture {
  const f = withFlow(flow, {}, spill);
  f.do((b) => {
    b.level(SINCE.jobRepairs);
    b.settings({ jitterPermille: 0, ...settings });
  });
  return f;
}

export const run = (f: CoreFixture, command: Command): CommandResult =>
  f.do((b) => command.encode(b)).results.get(0)!;

export const textOf = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && Buffer.from(bytes).toString();

export function failure(message: string, stack?: string, retryable: boolean | 'by-defaults' = false) {
  const error = {
    code: 'E',
    message,
    details: Buffer.alloc(0),
    stack: stack === undefined ? undefined : Buffer.from(stack),
  };
  return (seq: number, token: number): Outcome => ({ ...fail(seq, token), error, retryable }) as Outcome;
}

/** Returns a replica from a snapshot. Throws if its state differs. */
export function restored(f: CoreFixture): CoreFixture {
  const other = f.replica();
  if (other.core.stateHash() !== f.core.stateHash()) throw new Error('the restored state differs');
  return other;
}
