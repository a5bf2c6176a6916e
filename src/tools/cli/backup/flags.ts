import type { ClusterFlags } from '../cluster/cluster-client.js';

/** Flags of the commands of `gearmesh backup`. Durations are milliseconds. */
export interface StoreFlags {
  readonly keyFile?: string;
  readonly json?: boolean;
}

export interface CreateFlags extends StoreFlags, ClusterFlags {
  readonly to: string;
  readonly dataDir?: string;
}

export interface FollowFlags extends StoreFlags, ClusterFlags {
  readonly to: string;
  readonly flushEvery?: number;
  readonly baseEvery?: number;
}

export interface SurveyFlags extends StoreFlags {
  readonly since?: Date;
}

export interface PruneFlags extends StoreFlags {
  readonly keep: number;
  readonly dryRun?: boolean;
}

export interface RestoreFlags extends StoreFlags {
  readonly dataDir: string;
  readonly id: string;
  /** A text such as `2h` names another time in each run. */
  readonly toTime?: { readonly text: string; readonly date: Date };
  readonly keepTokens?: boolean;
  readonly dropTokens?: boolean;
  readonly ifEmpty?: boolean;
}
