import type { Mutant } from '../mutant.js';
import { ACCESS } from './access.js';
import { AHEAD } from './ahead.js';
import { AT_MOST_ONCE } from './at-most-once.js';
import { BACKUPS } from './backups.js';
import { CONSENSUS } from './consensus.js';
import { CORE } from './core.js';
import { DELAYED } from './delays.js';
import { ENDS } from './ends.js';
import { ERASURE } from './erasure.js';
import { FLOW } from './flow.js';
import { FLOW_EVENTS } from './flow-events.js';
import { FLOW_BY_TESTS } from './flow-tests.js';
import { LIVENESS } from './liveness.js';
import { MEMBERS } from './members.js';
import { NEIGHBOURS } from './neighbours.js';
import { NODE } from './node.js';
import { OVERLOAD } from './overload.js';
import { QUOTAS } from './quotas.js';
import { REGRESSIONS } from './regressions.js';
import { RELATED } from './relations.js';
import { REPAIRS } from './repair.js';
import { SAFE_DEFAULTS } from './safe-defaults.js';
import { SCHEDULES } from './schedules.js';
import { SHARED_LIMITS } from './shared-limits.js';
import { SICK } from './sick.js';
import { DURABLE_STEPS } from './steps.js';
import { STOP_TURNS } from './stop-turns.js';
import { STORAGE } from './storage.js';
import { WORKERS } from './workers.js';

export const MUTANTS: readonly Mutant[] = [
  ...STORAGE,
  ...CONSENSUS,
  ...CORE,
  ...NODE,
  ...ACCESS,
  ...NEIGHBOURS,
  ...FLOW,
  ...FLOW_BY_TESTS,
  ...FLOW_EVENTS,
  ...SHARED_LIMITS,
  ...QUOTAS,
  ...WORKERS,
  ...DURABLE_STEPS,
  ...SCHEDULES,
  ...REPAIRS,
  ...RELATED,
  ...BACKUPS,
  ...MEMBERS,
  ...STOP_TURNS,
  ...OVERLOAD,
  ...AHEAD,
  ...AT_MOST_ONCE,
  ...ENDS,
  ...ERASURE,
  ...SICK,
  ...DELAYED,
  ...LIVENESS,
  ...SAFE_DEFAULTS,
  ...REGRESSIONS,
];
