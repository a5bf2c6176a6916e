/** Finds the run that has a socket, so that the agent process can tell the connections of old and new copies apart. */
import { readdirSync, readlinkSync, statSync } from 'node:fs';
import { readOfProcess, STAT, statFields } from './leftovers.js';
import { ifPossible } from './tools.js';

const ANCESTORS_MAX = 32;

/** Returns the one of the `leaders` that has the socket, itself or in a descendant. The leaders are examined first, in their order. */
export function holderOf(inode: number, leaders: readonly number[]): number | undefined {
  const target = `socket:[${inode}]`;
  const direct = leaders.find((pid) => hasOpen(pid, target));
  if (direct !== undefined || leaders.length === 0) return direct;
  const known = new Set(leaders);
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger).reverse()) {
    const leader = known.has(pid) ? undefined : leaderOf(pid, known);
    if (leader !== undefined && hasOpen(pid, target)) return leader;
  }
  return undefined;
}

function leaderOf(pid: number, leaders: ReadonlySet<number>): number | undefined {
  for (let at = pid, step = 0; at > 1 && at !== process.pid && step < ANCESTORS_MAX; step++) {
    const fields = statFields(at);
    const session = Number(fields?.[STAT.session]);
    if (leaders.has(session)) return session;
    at = Number(fields?.[STAT.parent]);
  }
  return undefined;
}

function hasOpen(pid: number, target: string): boolean {
  const folder = `/proc/${pid}/fd`;
  const owner = ifPossible(() => statSync(`/proc/${pid}`));
  const read = (): string[] | undefined => {
    const names = ifPossible(() => readdirSync(folder)) ?? [];
    const targets = names.flatMap((name) => ifPossible(() => readlinkSync(`${folder}/${name}`)) ?? []);
    return targets.length > 0 ? targets : undefined;
  };
  return owner !== undefined && readOfProcess(owner, read)?.includes(target) === true;
}
