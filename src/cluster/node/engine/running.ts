import type { Booted } from './boot.js';
import type { Engine } from './engine.js';

/** The engine of a node that belongs to a cluster, with the files and the state that it started from. */
export interface RunningEngine {
  readonly booted: Booted;
  readonly engine: Engine;
}
