import type { SeededRandom } from '../../simulator/random.js';
import type { Machine } from '../machine.js';
import { type Options, UsageError } from '../options.js';
import type { Stage } from '../stage.js';
import { Stoppable } from '../stoppable.js';
import { CLOCK } from './clock.js';
import { CREDENTIAL_FAULTS } from './credentials.js';
import { DISK_FAULTS } from './disk.js';
import { type Fault, shuffled } from './fault.js';
import { KILLS } from './kill.js';
import type { FaultKind } from './kinds.js';
import { RESIZE } from './members.js';
import { NETWORK_FAULTS } from './network.js';
import { RESTART, TRANSFER } from './orderly.js';
import { PAUSES } from './pause.js';
import { STALLS } from './stalls.js';

const FAULTS: readonly Fault[] = [
  ...KILLS,
  ...PAUSES,
  ...STALLS,
  RESTART,
  TRANSFER,
  ...NETWORK_FAULTS,
  CLOCK,
  ...DISK_FAULTS,
  RESIZE,
  ...CREDENTIAL_FAULTS,
];
/** Time between two faults of a sequence, so that some faults hit a healthy cluster. */
const REST_MS = [200, 2_500] as const;
/** The same for the sequence `security`. It is longer, because a withdrawn token ends the sessions of all SDK workers. */
const SECURITY_REST_MS = [4_000, 12_000] as const;

/** Throws a `UsageError` if `--faults` names a kind that this machine cannot inject. */
export function checkNamedFaults({ namedFaults }: Options, machine: Machine): void {
  for (const fault of FAULTS) {
    const reason = fault.unavailableReason(machine);
    if (reason !== '' && namedFaults.includes(fault.kind)) {
      throw new UsageError(`--faults ${fault.kind}: not possible on this machine: ${reason}`);
    }
  }
}

export interface Count {
  injected: number;
  /** Number of injected faults with an observed effect. */
  effective: number;
}

/**
 * Injects faults in three parallel sequences, in each sequence one after the other. A sequence goes through all its kinds in a random order,
 * then again in a new order. The seed determines the order and the durations. The exact times also depend on the machine.
 * The sequence `security` keeps the order of `ALL_FAULTS`, so that even a short run has a revocation.
 */
export class FaultSchedule {
  readonly counts = new Map<FaultKind, Count>();
  /** Kinds that are not possible on this machine, each with the reason. */
  readonly skipped = new Map<FaultKind, string>();
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  readonly #usable: Fault[] = [];
  readonly #stopSignal = new Stoppable();
  readonly #recordInterruption: (since: number) => void;

  /**
   * During some faults the cluster may mark a node as down, so that the workers of that node lose leases without noticing.
   * `recordInterruption` is called at the end of each such fault. `since` is the start of the fault.
   */
  constructor(
    stage: Stage,
    kinds: readonly FaultKind[],
    random: SeededRandom,
    recordInterruption: (since: number) => void,
  ) {
    this.#stage = stage;
    this.#random = random;
    this.#recordInterruption = recordInterruption;
    for (const kind of kinds) {
      const fault = FAULTS.find((one) => one.kind === kind)!;
      const reason = fault.unavailableReason(stage.machine);
      if (reason !== '') this.skipped.set(kind, reason);
      else {
        this.#usable.push(fault);
        this.counts.set(kind, { injected: 0, effective: 0 });
      }
    }
  }

  /** Injects faults for `ms` milliseconds or until `end` is called. Resolves once all faults have healed. */
  async run(ms: number): Promise<void> {
    const timer = setTimeout(() => this.end(), ms);
    await Promise.all([this.#sequence('nodes'), this.#sequence('beside'), this.#sequence('security')]);
    clearTimeout(timer);
  }

  end(): void {
    this.#stopSignal.end();
  }

  async #sequence(sequence: Fault['sequence']): Promise<void> {
    const random = this.#random.fork();
    const faults = this.#usable.filter((fault) => fault.sequence === sequence);
    const [restMinMs, restMaxMs] = sequence === 'security' ? SECURITY_REST_MS : REST_MS;
    while (faults.length > 0 && !this.#isEnded) {
      for (const fault of sequence === 'security' ? faults : shuffled(faults, random)) {
        await this.#stopSignal.sleep(random.between(restMinMs, restMaxMs));
        if (this.#isEnded) return;
        await this.#inject(fault, random.fork());
      }
    }
  }

  get #isEnded(): boolean {
    return this.#stopSignal.isEnded;
  }

  async #inject(fault: Fault, random: SeededRandom): Promise<void> {
    const since = this.#stage.now();
    const injected = await fault.inject(this.#stage, random);
    if (injected === null) return;
    const count = this.counts.get(fault.kind)!;
    count.injected++;
    this.#stage.log(`${fault.kind}: ${injected.description}`);
    await this.#stopSignal.sleep(injected.lastsMs);
    const effective = await injected.heal();
    if (effective) count.effective++;
    if (fault.sequence === 'nodes' || fault.kind === 'loss' || fault.kind === 'slow-disk')
      this.#recordInterruption(since);
    this.#stage.log(`${fault.kind}: healed${effective ? '' : ' (no effect observed)'}`);
  }
}
