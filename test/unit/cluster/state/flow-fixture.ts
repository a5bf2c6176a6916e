import type {
  CommandResult,
  FlowChange,
  JobSpec,
  KeyChange,
  Outcome,
  Settings,
  SpillOptions,
} from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { asFunction, CoreFixture, complete, type RecordedEffects, SECRET } from './fixture.js';

/** A core at the feature level of keys, whose function `f` has these limits. Assignments need no acknowledgement. */
export function withFlow(
  flow: FlowChange = {},
  settings: Partial<Settings> = {},
  spill?: SpillOptions,
): CoreFixture {
  const f = new CoreFixture({ ackTimeoutMs: 1e9 }, spill);
  f.do((b) => {
    b.level(SINCE.scheduleTimings);
    b.settings(settings);
    b.queueFlow('default', 'f', flow);
  });
  return f;
}

export function setFlow(f: CoreFixture, change: FlowChange): CommandResult {
  return f.do((b) => b.queueFlow('default', 'f', change)).results.get(0)!;
}

export function setKey(f: CoreFixture, key: string, change: KeyChange): CommandResult {
  return f.do((b) => b.keyFlow('default', 'f', key, change)).results.get(0)!;
}

/** Submits `count` jobs in one entry. */
export function submitMany(
  f: CoreFixture,
  count: number,
  spec: (i: number) => Partial<JobSpec>,
): RecordedEffects {
  return f.do((b) => {
    for (let i = 0; i < count; i++) b.submit('default', f.spec(spec(i)));
  });
}

/** Submits one job for each letter, which is its key; `-` stands for no key. The first job of a core has seq 1. */
export function submitKeys(f: CoreFixture, keys: string): RecordedEffects {
  return submitMany(f, keys.length, (i) => ({ key: keys[i]!.replace('-', '') }));
}

/** Seqs of the jobs that got a lease, in that order. */
export function assigned(effects: RecordedEffects): number[] {
  return effects.of('assigned').map((line) => Number(line.split(' ')[3]));
}

/** Opens a session for `f`, and returns the seqs of the jobs that it gets at once. The first session of a core has id 1. */
export function take(f: CoreFixture, credit: number, reserves = false): number[] {
  const session = { namespace: 'default', name: 'worker', secretDigest: SECRET, resumable: true };
  return assigned(f.do((b) => b.sessionOpen({ ...session, functions: [asFunction('f')], credit, reserves })));
}

/** Ends the lease of a job without granting credit, and returns the seqs of the jobs that get a lease because of that. */
export function settle(
  f: CoreFixture,
  seq: number,
  outcome: (seq: number, token: number) => Outcome = complete,
): number[] {
  return assigned(f.outcome(0, outcome(seq, f.token(seq))));
}

export function heldBy(f: CoreFixture, seq: number): string | undefined {
  return f.core.job(seq)!.held?.reason;
}

export function idOf(f: CoreFixture, seq: number): string {
  return f.core.job(seq)!.id;
}
