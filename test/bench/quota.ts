/** Gives each server the same share of a core, so that the servers and not the shared machine limit a load. */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';

/** A server that has used its quota pauses for the rest of this time. The default of 100 ms would cause elections. */
const PERIOD_US = 10_000;
const IS_V1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us');
const ROOT = IS_V1 ? '/sys/fs/cgroup/cpu' : '/sys/fs/cgroup';

/** Returns why quotas cannot be set on this machine; null if they can. */
export function whyNoQuotas(): string | null {
  try {
    accessSync(join(ROOT, 'cgroup.procs'), constants.W_OK);
    if (IS_V1 || /\bcpu\b/.test(readFileSync(join(ROOT, 'cgroup.subtree_control'), 'utf8'))) return null;
  } catch {
    // The message below applies too.
  }
  return 'quotas need root, and the controller cpu of cgroups';
}

/** Runs `work` while each of the processes may use `cores`. */
export async function withQuota<T>(
  pids: readonly number[],
  cores: number,
  work: () => Promise<T>,
): Promise<T> {
  const pattern = IS_V1 ? /^\d+:cpu(?:,\w+)*:(.*)/m : /^0::(.*)/m;
  const own = join(ROOT, pattern.exec(readFileSync('/proc/self/cgroup', 'utf8'))![1]!);
  // Version 2 has no limits for the children of a group with processes.
  const groupOf = (pid: number): string => join(IS_V1 ? own : ROOT, `gearmesh-bench-${pid}`);
  const quotaUs = Math.round(cores * PERIOD_US);
  const limits = IS_V1
    ? { 'cpu.cfs_period_us': PERIOD_US, 'cpu.cfs_quota_us': quotaUs }
    : { 'cpu.max': `${quotaUs} ${PERIOD_US}` };
  try {
    for (const pid of pids) {
      mkdirSync(groupOf(pid));
      for (const [name, value] of Object.entries({ ...limits, 'cgroup.procs': pid }))
        writeFileSync(join(groupOf(pid), name), `${value}`);
    }
    return await work();
  } finally {
    for (const group of pids.map(groupOf).filter(existsSync)) {
      for (const pid of readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
        writeFileSync(join(own, 'cgroup.procs'), pid);
      rmdirSync(group);
    }
  }
}
