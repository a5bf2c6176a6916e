/** A replacement in a copy of the sources. `file` is a path from the root. `text` must occur exactly once in it. */
export type Edit = readonly [file: string, text: string, replacement: string];

/** How an adapter is started. */
export interface Program {
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** Rules that the language or the types of an SDK can make needless. */
type Skippable =
  | 'fork'
  | 'functions'
  | 'hanging-job'
  | 'stuck-slots'
  | 'unknown-option'
  | 'assigned-payload'
  | 'no-transaction';

/** An SDK under test. README.md describes its adapter. */
export interface Sdk {
  /** First word of the titles of its tests. Up to a hyphen, it is the `language` in the output of the typed function. */
  readonly name: string;
  /** Files and folders that `build` needs, as paths from the root. They are copied for a planted bug. */
  readonly sources: readonly string[];
  /** False if a tool is missing. The tests are then skipped, except in `.ci/run`, where they fail. */
  isInstalled(): boolean;
  /** Builds the adapter from the sources below `root`, which is the checkout or a copy. `out` is an empty folder. */
  build(root: string, out: string): Promise<Program>;
  /** Scenarios that do not apply to the SDK, with the reason. */
  readonly skips?: Readonly<Partial<Record<Skippable, string>>>;
  /** For an SDK without the `Work` stream: the scenarios that apply to it. Absent: all. */
  readonly only?: readonly string[];
  /** Edits that break a rule, by the name of the rule. */
  readonly bugs: Readonly<Record<string, readonly Edit[]>>;
  /** Rules whose bugs are planted in every run. The long tier plants all. */
  readonly bugsInCi: readonly string[];
  /** Tags of all its tests, which leave the SDK to the long tier. */
  readonly tags?: string[];
}
