/** Compares a file with a cluster, and checks the resulting changes. */
import { isDeepStrictEqual } from 'node:util';
import type { Path } from '../../../server/schedule-file/declaration.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import { bySetting, readThings, withoutUnset } from './cluster.js';
import { KINDS } from './file.js';
import type { Values } from './keys.js';
import {
  type Change,
  type Cluster,
  exists,
  type Kind,
  type Names,
  type Plan,
  type Step,
  type Thing,
} from './kind.js';
import { checkFunctions } from './kinds/functions.js';
import { idOf, type Ownership } from './ownership.js';

interface Refusal {
  readonly change: Change;
  readonly at: Path;
  readonly problem: string;
  readonly exit: ExitName;
}

/** Values that the set has declared earlier, and that stay in the cluster. */
export interface Undeclared extends Thing {
  /** True: the set has made them, and a prune would remove them. False: the set gives them up. */
  readonly isOwned: boolean;
}

const keyOf = (names: Names): string => JSON.stringify(names);
const byNames = (things: readonly Thing[]): Map<string, Thing> =>
  new Map(things.map((one) => [keyOf(one.names), one]));

export class SetUpPlan implements Plan {
  readonly refusals: Refusal[] = [];
  readonly undeclared: Undeclared[] = [];
  readonly #changes = new Map<Kind, Map<string, Change>>();

  private constructor(
    readonly cluster: Cluster,
    readonly ownership: Ownership,
    readonly prune: boolean,
  ) {}

  /** Changes nothing in the cluster. */
  static async make(
    cluster: Cluster,
    ownership: Ownership,
    things: readonly Thing[],
    prune: boolean,
  ): Promise<SetUpPlan> {
    const plan = new SetUpPlan(cluster, ownership, prune);
    for (const kind of KINDS) {
      const declared = byNames(things.filter((one) => one.kind === kind));
      const wanted = [...declared.values(), ...ownership.thingsOf(kind).map((names) => ({ names }))];
      const present = byNames(await readThings(cluster, kind, wanted));
      const changes = new Map<string, Change>();
      for (const { names } of [...wanted, ...present.values()]) {
        const key = keyOf(names);
        if (!changes.has(key))
          changes.set(key, plan.#compare(kind, names, present.get(key), declared.get(key)));
      }
      plan.#changes.set(kind, changes);
    }
    for (const kind of KINDS) await kind.check?.(plan, cluster);
    checkFunctions(plan, cluster);
    return plan;
  }

  of(kind: Kind): Change[] {
    return [...this.#changes.get(kind)!.values()];
  }

  find(kind: Kind, names: Names): Change | undefined {
    return this.#changes.get(kind)!.get(keyOf(names));
  }

  refuse(change: Change, at: Path, problem: string, exit: ExitName = 'USAGE'): void {
    this.refusals.push({ change, at, problem, exit });
  }

  get needed(): Change[] {
    return KINDS.flatMap((kind) => this.of(kind)).filter((one) => one.isNeeded);
  }

  get steps(): Step[] {
    return KINDS.flatMap((kind) => kind.steps(this, this.cluster));
  }

  #compare(kind: Kind, names: Names, present: Thing | undefined, declared: Thing | undefined): Change {
    const before = present?.values ?? {};
    const settings = bySetting(kind, before);
    const wanted = bySetting(kind, declared ? (kind.complete?.(declared, this) ?? declared.values) : {});
    const rivals: [at: Path, set: string][] = [];
    for (const [setting, given] of wanted) {
      const values = withoutUnset(kind, given);
      const rival = this.ownership.declare(idOf(kind, names, setting), settings.has(setting), exists(values));
      if (rival !== undefined) rivals.push([setting === '' ? [] : Object.keys(given), rival]);
      settings.set(setting, values);
    }
    const kept = { left: {}, released: {} };
    for (const setting of new Set(['', ...kind.keys.map((key) => key.setting)])) {
      if (wanted.has(setting)) continue;
      const fate = this.ownership.omit(idOf(kind, names, setting), settings.has(setting), this.prune);
      if (fate === 'pruned') settings.delete(setting);
      else if (fate !== undefined) Object.assign(kept[fate], settings.get(setting));
    }
    const isGone = kind.essential !== undefined && !settings.has(kind.essential);
    const after: Values = isGone ? {} : Object.assign({}, ...settings.values());
    const change = {
      kind,
      names,
      present,
      declared,
      before,
      after,
      isNeeded: !isDeepStrictEqual(before, after),
    };
    for (const [fate, values] of Object.entries(kept))
      if (exists(values) && !isGone) this.undeclared.push({ kind, names, values, isOwned: fate === 'left' });
    for (const [at, set] of rivals)
      this.refuse(
        change,
        at,
        `is also declared by the set ${set}: remove it from one file, and apply that file first`,
        'CONFLICT',
      );
    return change;
  }
}
