import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { raiseLevel } from '../../../src/cluster/state/commands/cluster.js';
import { applied, firstDifference, type RuleLog, type ShortLog } from '../../support/releases/rule-logs.js';
import { type SwitchedMachine, switchedMachine } from './switched-machine.js';
import { logsOfUnitTests } from './unit-logs.js';

/** Conditions that only refuse what no node writes below their level. They will be deleted, so no recorded log may depend on them. */
const GATES = /^keysAndLimits |^relations commands\/submit/;
/** The forms of the page `meta`, on which the hashes of every older log depend. */
const FORMS = / state\.ts:/;

/**
 * Records, for each condition on the level in the state machine of a checkout, a short log whose hashes change without that condition.
 * The logs are those of its unit tests, limited to the last level with the old rule. Prints the conditions that remain without a log.
 */
export async function recordRules(
  checkout: string,
  file: string,
  print: (line: string) => void,
): Promise<void> {
  const machine = await switchedMachine(checkout);
  const logs = selectLogs(machine, logsOfUnitTests(checkout), print);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `[\n${logs.map((log) => JSON.stringify(log)).join(',\n')}\n]\n`);
}

function selectLogs(
  machine: SwitchedMachine,
  candidates: readonly ShortLog[],
  print: (line: string) => void,
): RuleLog[] {
  const { conditions, switches, createCore } = machine;
  const gates = [...conditions.keys()].filter((condition) => GATES.test(condition));
  const missing = new Map(
    [...conditions].filter(([condition]) => !GATES.test(condition) && !FORMS.test(condition)),
  );
  const differenceWithout = (disabled: readonly string[], log: RuleLog): number => {
    switches.disabled = disabled;
    const at = firstDifference(createCore, log);
    switches.disabled = [];
    return at;
  };
  const selected: RuleLog[] = [];
  for (const candidate of candidates.toSorted((a, b) => a.entries.join().length - b.entries.join().length)) {
    for (const level of new Set(missing.values())) {
      switches.reached.clear();
      const short = applicable(machine, limitedTo(level - 1, candidate));
      const reached = [...switches.reached].filter((condition) => missing.get(condition) === level);
      if (reached.length === 0) continue;
      let log: RuleLog = {
        ...short,
        hashes: Array.from(applied(createCore, short), (core) => core.stateHash()),
      };
      const gated = differenceWithout(gates, log);
      if (gated >= 0) log = firstEntries(gated, log);
      let length = 0;
      for (const condition of reached) {
        const at = differenceWithout([condition], log);
        if (at < 0) continue;
        missing.delete(condition);
        length = Math.max(length, at + 1);
        print(`rules: ${condition} in "${log.source}"`);
      }
      if (length > 0) selected.push(firstEntries(length, log));
    }
  }
  for (const condition of missing.keys()) print(`rules: no log depends on ${condition}`);
  return selected;
}

/** Returns the log with `max` in the place of each higher level. */
function limitedTo(max: number, log: ShortLog): ShortLog {
  const entries = log.entries.map((text) => {
    const entry = Buffer.from(text, 'base64');
    // Tests raise the level with the last command of an entry: its number, and the level in four bytes.
    const at = entry.length - 4;
    if (entry[at - 1] !== raiseLevel.number || entry.readUInt32LE(at) > 255) return text;
    entry.writeUInt32LE(Math.min(max, entry.readUInt32LE(at)), at);
    return entry.toString('base64');
  });
  return { ...log, level: Math.min(max, log.level), entries };
}

/** Returns the log up to the first entry that cannot be applied, for example because its command needs a higher level. */
function applicable({ createCore }: SwitchedMachine, log: ShortLog): ShortLog {
  let length = 0;
  try {
    for (const _ of applied(createCore, log)) length++;
  } catch {
    return { ...log, entries: log.entries.slice(0, length) };
  }
  return log;
}

function firstEntries(length: number, log: RuleLog): RuleLog {
  return { ...log, entries: log.entries.slice(0, length), hashes: log.hashes.slice(0, length) };
}
