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

let groups = 0;

/** A cgroup. Its weight is high, so that it gets its quota on a busy machine too. */
export class CpuQuota {
  readonly #own: string;
  readonly #folder: string;
  readonly #periodUs: number;

  /** @param periodUs a process that has used its quota pauses for the rest of this time. The default is that of Kubernetes. */
  constructor(periodUs = 100_000) {
    const pattern = IS_V1 ? /^\d+:cpu(?:,\w+)*:(.*)/m : /^0::(.*)/m;
    this.#own = join(ROOT, pattern.exec(readFileSync('/proc/self/cgroup', 'utf8'))![1]!);
    // Version 2 has no limits for the children of a group with processes.
    this.#folder = join(IS_V1 ? this.#own : ROOT, `gearmesh-test-${process.pid}-${groups++}`);
    this.#periodUs = periodUs;
    mkdirSync(this.#folder);
    this.#write(IS_V1 ? { 'cpu.shares': 8_192, 'cpu.cfs_period_us': periodUs } : { 'cpu.weight': 800 });
  }

  /** The prefix of a command that runs in the group. */
  get prefix(): string[] {
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(this.#folder, 'cgroup.procs')];
  }

  get isEmpty(): boolean {
    return readFileSync(join(this.#folder, IS_V1 ? 'tasks' : 'cgroup.threads'), 'utf8') === '';
  }

  add(pid: number): void {
    this.#write({ 'cgroup.procs': pid });
  }

  limit(cores: number): void {
    const quotaUs = Math.round(cores * this.#periodUs);
    this.#write(IS_V1 ? { 'cpu.cfs_quota_us': quotaUs } : { 'cpu.max': `${quotaUs} ${this.#periodUs}` });
  }

  /** Processes that still run lose their limit. */
  remove(): void {
    for (const pid of readFileSync(join(this.#folder, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
      writeFileSync(join(this.#own, 'cgroup.procs'), pid);
    rmdirSync(this.#folder);
  }

  #write(files: Readonly<Record<string, string | number | undefined>>): void {
    for (const [name, value] of Object.entries(files)) writeFileSync(join(this.#folder, name), `${value}`);
  }
}

/** Runs `work` while each of the processes may use `cores`. The period is short, so that no pause causes an election. */
export async function withQuota<T>(
  pids: readonly number[],
  cores: number,
  work: () => Promise<T>,
): Promise<T> {
  const quotas = pids.map(() => new CpuQuota(10_000));
  try {
    for (const [i, quota] of quotas.entries()) {
      quota.limit(cores);
      quota.add(pids[i]!);
    }
    return await work();
  } finally {
    for (const quota of quotas) quota.remove();
  }
}
