import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Memory limit of a container. */
export interface ContainerLimit {
  readonly bytes: number;
  /** Path of the file that contains the limit, as seen by the process. */
  readonly file: string;
}

const MOUNT = '/sys/fs/cgroup';
/** Number of bytes in a "kB" of /proc/meminfo. */
const MEMINFO_UNIT_BYTES = 1024;

/**
 * Returns the smallest memory limit of this process's cgroup and of the cgroups above it; null if none is below the memory of the
 * machine. Reads cgroup v1 and v2. A container often sees its own cgroup as the top of the hierarchy, while `/proc/self/cgroup`
 * names the path on the host: folders that do not exist are therefore skipped.
 *
 * @param root directory that contains `proc` and `sys`
 */
export function containerLimit(root = '/'): ContainerLimit | null {
  let smallest: ContainerLimit | null = null;
  for (const file of limitFiles(textOf(join(root, 'proc/self/cgroup')))) {
    const text = textOf(join(root, file)).trim();
    // In cgroup v2, "max" means no limit.
    if (!/^\d+$/.test(text)) continue;
    const bytes = Number(text);
    if (smallest === null || bytes < smallest.bytes) smallest = { bytes, file };
  }
  return smallest === null || smallest.bytes >= machineBytes(root) ? null : smallest;
}

/** Returns the paths of files that may contain limits, from the cgroup of the process upwards. */
function limitFiles(membership: string): string[] {
  const files: string[] = [];
  for (const line of membership.split('\n')) {
    // hierarchy:controllers:path; cgroup v2 has the hierarchy 0 and no controllers.
    const [, hierarchy, controllers = '', path = ''] = /^(\d+):([^:]*):(\/.*)$/.exec(line) ?? [];
    const isV1 = controllers.split(',').includes('memory');
    if (!isV1 && (hierarchy !== '0' || controllers !== '')) continue;
    const mount = isV1 ? join(MOUNT, 'memory') : MOUNT;
    const name = isV1 ? 'memory.limit_in_bytes' : 'memory.max';
    // The path of a cgroup outside the cgroup namespace contains "..". Joining it to "/" keeps the result inside the mount.
    for (let at = join('/', path); ; at = dirname(at)) {
      files.push(join(mount, at, name));
      if (at === '/') break;
    }
  }
  return files;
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
