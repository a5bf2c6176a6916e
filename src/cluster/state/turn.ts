/** The place of a job in an import, which accepts its jobs only in their order, and each only once. */
export interface Turn {
  readonly importId: string;
  /** Number of the jobs before this one. */
  readonly position: number;
  /** Time after this job for which the progress of the import is stored. */
  readonly rememberMs: number;
}
