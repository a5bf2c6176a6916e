import type { Scenario } from '../scene.js';
import { BATCHES } from './batches.js';
import { CLIENT } from './client.js';
import { CONNECTING } from './connecting.js';
import { DEFINITIONS } from './definitions.js';
import { DELAYS } from './delays.js';
import { FAULTS } from './faults.js';
import { FITNESS } from './fitness.js';
import { HANDLERS } from './handlers.js';
import { HANGING } from './hanging.js';
import { INTENT } from './intent.js';
import { MOVES } from './moves.js';
import { OUTCOMES } from './outcomes.js';
import { PAYLOADS } from './payloads.js';
import { SESSION } from './session.js';
import { STEPS } from './steps.js';
import { VALUES } from './values.js';

/** The scenarios by the names of their rules. Those that wait longest begin first. */
export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...FAULTS,
  ...BATCHES,
  ...DEFINITIONS,
  ...DELAYS,
  ...MOVES,
  ...FITNESS,
  ...SESSION,
  ...OUTCOMES,
  ...CONNECTING,
  ...HANDLERS,
  ...HANGING,
  ...STEPS,
  ...CLIENT,
  ...PAYLOADS,
  ...INTENT,
  ...VALUES,
};
