import { shownBy } from './shown-by.js';

/** Bugs by which two nodes stop together. */
export const STOP_TURNS = shownBy('test/sim-runs/rules/stop-turns.test.ts', [
  [
    'stop without a turn',
    'nodes with simultaneous signals keep a majority',
    'return turns.request(view.leader, leaving);',
    'return own;',
  ],
  [
    'turn of the former leader ignored',
    'a new leader grants no second turn',
    "absent.set(member.name, 'stopping');",
    ';',
  ],
]);
