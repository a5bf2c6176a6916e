export const QUOTA_KINDS = ['jobs', 'bytes', 'functions', 'running'] as const;
export type QuotaKind = (typeof QUOTA_KINDS)[number];

/** The quotas of a namespace, where 0 stands for none, or what counts against them. `Namespace` defines the amounts. */
export type Amounts = Readonly<Record<QuotaKind, number>>;

export const NO_QUOTA: Amounts = { jobs: 0, bytes: 0, functions: 0, running: 0 };

/** Largest number of namespaces with quotas. It bounds the series of the metrics, and the work of an eviction. */
export const QUOTAS_MAX = 1_000;

/** Largest quota on bytes. Sums of this size are still exact. */
export const QUOTA_BYTES_MAX = 2 ** 50;

export interface NamespaceView {
  readonly name: string;
  readonly quota: Amounts;
  readonly used: Amounts;
}

/** Name of a reached quota in an answer. It contains the namespace, because a node builds the error from the answer alone. */
export type QuotaLimit = `quota/${QuotaKind}/${string}`;

/** Null for the name of another limit. */
export function parseQuotaLimit(limit: string): { kind: QuotaKind; namespace: string } | null {
  const [, kind, namespace] = /^quota\/(\w+)\/(.*)$/s.exec(limit) ?? [];
  return namespace === undefined ? null : { kind: kind as QuotaKind, namespace };
}

export function hasQuota(quota: Amounts): boolean {
  return QUOTA_KINDS.some((kind) => quota[kind] !== 0);
}
