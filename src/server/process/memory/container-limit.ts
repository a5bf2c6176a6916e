import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { MEMORY_MIN_BYTES } from './memory-plan.js';

/** Memory limit of a container. */
export interface ContainerLimit {
  readonly bytes: number;
  /** Path of the file that contains the limit, as seen by the process. */
  readonly file: string;
}

const MOUNT = '/sys/fs/cgroup';
/** Lines of /proc/self/mountinfo. The groups are the cgroup at the top of the mount, and the mount point. */
const V1_MOUNT = /^\S+ \S+ \S+ (\S+) (\S+) .* - cgroup \S+ .*\bmemory\b/gm;
const V2_MOUNT = /^\S+ \S+ \S+ (\S+) (\S+) .* - cgroup2 /gm;
/** Number of bytes in a "kB" of /proc/meminfo. */
const MEMINFO_UNIT_BYTES = 1024;

/** A file that may contain a limit. */
interface Source {
  readonly file: string;
  /** False if a node starts although this limit is below the minimum. The limit then counts as the minimum. */
  readonly isStrict: boolean;
}

/**
 * Returns the smallest memory limit of this process's cgroup and of the cgroups above it; null if none is below the memory of the
 * machine. Reads cgroup v1 and v2. `memory.high` is a limit too, because the kernel stalls a process above it.
 *
 * @param root directory that contains `proc` and `sys`
 */
export function containerLimit(root = '/'): ContainerLimit | null {
  let smallest: ContainerLimit | null = null;
  const [membership, mounts] = ['cgroup', 'mountinfo'].map((name) => textOf(join(root, 'proc/self', name)));
  for (const { file, isStrict } of sourcesOf(membership!, mounts!)) {
    // In cgroup v2, "max" means no limit. In v1, memory.stat has the limit of all cgroups above, also of hidden ones.
    const digits = /^(?:hierarchical_memory_limit )?(\d+)$/m.exec(textOf(join(root, file)))?.[1];
    if (digits === undefined) continue;
    const bytes = Math.max(Number(digits), isStrict ? 0 : MEMORY_MIN_BYTES);
    if (smallest === null || bytes < smallest.bytes) smallest = { bytes, file };
  }
  return smallest === null || smallest.bytes >= machineBytes(root) ? null : smallest;
}

/**
 * Returns the sources from the cgroup of the process upwards. A container often sees its own cgroup or a parent as the top of the
 * hierarchy, while `/proc/self/cgroup` names the path on the host. Many of the files therefore do not exist.
 */
function sourcesOf(membership: string, mounts: string): Source[] {
  const sources: Source[] = [];
  for (const line of membership.split('\n')) {
    // hierarchy:controllers:path; cgroup v2 has the hierarchy 0 and no controllers.
    const [, hierarchy, controllers = '', path = ''] = /^(\d+):([^:]*):(\/.*)$/.exec(line) ?? [];
    const isV1 = controllers.split(',').includes('memory');
    if (!isV1 && (hierarchy !== '0' || controllers !== '')) continue;
    const [hard, other] = isV1 ? ['memory.limit_in_bytes', 'memory.stat'] : ['memory.max', 'memory.high'];
    const add = (mount: string, below: string, isStrict: boolean): void => {
      // The path of a cgroup outside the cgroup namespace contains "..". Joining it to "/" keeps the result inside the mount.
      for (let at = join('/', below); ; at = dirname(at)) {
        sources.push(
          { file: join(mount, at, hard), isStrict },
          { file: join(mount, at, other), isStrict: false },
        );
        if (at === '/') break;
      }
    };
    add(isV1 ? join(MOUNT, 'memory') : MOUNT, path, true);
    for (const [, top, mount] of mounts.matchAll(isV1 ? V1_MOUNT : V2_MOUNT)) {
      const below = relative(top!, path);
      if (!below.startsWith('..')) add(mount!, below, false);
    }
  }
  return sources;
}

function machineBytes(root: string): number {
  const found = /^MemTotal:\s+(\d+) kB$/m.exec(textOf(join(root, 'proc/meminfo')));
  return found === null ? Number.POSITIVE_INFINITY : Number(found[1]) * MEMINFO_UNIT_BYTES;
}

/** Returns the content of a file; '' if it does not exist or cannot be read, which means no limit. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
