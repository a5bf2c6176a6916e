import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadServerConfig } from '../../../../src/server/config/index.js';
import { containerLimit } from '../../../../src/server/process/memory/container-limit.js';
import { MEMORY_MIN_BYTES, planMemory } from '../../../../src/server/process/memory/memory-plan.js';
import { memoryPerNode, serverMemory } from '../../../../src/server/process/memory/server-memory.js';

const MIB = 2 ** 20;
const MACHINE = 16 * 1024 * MIB;
/** Value of cgroup v1 for no limit. */
const V1_NONE = '9223372036854771712\n';

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'gearmesh-memory-'));
  write('proc/meminfo', `MemTotal:       ${MACHINE / 1024} kB\nMemFree:        1 kB\n`);
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

const V2 = 'sys/fs/cgroup';
const V1 = 'sys/fs/cgroup/memory';

describe('the memory limit of a container', () => {
  it.each<[string, string, Record<string, string>, { bytes: number; file: string } | null]>([
    [
      'cgroup v2 with a namespace of its own',
      '0::/\n',
      { [`${V2}/memory.max`]: `${512 * MIB}\n` },
      { bytes: 512 * MIB, file: `/${V2}/memory.max` },
    ],
    [
      'cgroup v2 with the path of the host, which the container does not see',
      '0::/kubepods.slice/pod1/cri-1.scope\n',
      { [`${V2}/memory.max`]: `${600 * MIB}\n` },
      { bytes: 600 * MIB, file: `/${V2}/memory.max` },
    ],
    [
      'a lower limit in a parent cgroup',
      '0::/pods/one/container\n',
      {
        [`${V2}/pods/memory.max`]: 'max\n',
        [`${V2}/pods/one/memory.max`]: `${700 * MIB}\n`,
        [`${V2}/pods/one/container/memory.max`]: `${900 * MIB}\n`,
      },
      { bytes: 700 * MIB, file: `/${V2}/pods/one/memory.max` },
    ],
    [
      'cgroup v1 beside a cgroup v2 without the controller',
      '5:devices:/\n4:cpu,memory:/docker/abc\n0::/docker/abc\n',
      {
        [`${V1}/memory.limit_in_bytes`]: V1_NONE,
        [`${V1}/docker/abc/memory.limit_in_bytes`]: `${2 ** 29}\n`,
      },
      { bytes: 2 ** 29, file: `/${V1}/docker/abc/memory.limit_in_bytes` },
    ],
    [
      'memory.high below memory.max',
      '0::/unit\n',
      { [`${V2}/unit/memory.max`]: `${900 * MIB}\n`, [`${V2}/unit/memory.high`]: `${600 * MIB}\n` },
      { bytes: 600 * MIB, file: `/${V2}/unit/memory.high` },
    ],
    [
      'memory.high below the minimum, with which a node has always started',
      '0::/\n',
      { [`${V2}/memory.high`]: `${300 * MIB}\n` },
      { bytes: MEMORY_MIN_BYTES, file: `/${V2}/memory.high` },
    ],
    [
      'a parent as the top of the mount',
      '0::/machines/one/services/node\n',
      {
        'proc/self/mountinfo': `30 24 0:26 /machines/one /${V2} rw,nosuid shared:4 - cgroup2 cgroup2 rw\n31 24 0:26 /other /mnt rw - cgroup2 none rw\n`,
        [`${V2}/services/memory.max`]: `${700 * MIB}\n`,
        'mnt/memory.max': `${500 * MIB}\n`,
      },
      { bytes: 700 * MIB, file: `/${V2}/services/memory.max` },
    ],
    [
      'cgroup v1 at another mount point',
      '4:cpu,memory:/task/node\n',
      {
        'proc/self/mountinfo': '30 24 0:26 /task /cgroup/memory rw - cgroup cgroup rw,cpu,memory\n',
        'cgroup/memory/node/memory.limit_in_bytes': `${700 * MIB}\n`,
      },
      { bytes: 700 * MIB, file: '/cgroup/memory/node/memory.limit_in_bytes' },
    ],
    [
      'a limit of a hidden parent in cgroup v1',
      '4:memory:/task/node\n',
      {
        [`${V1}/memory.limit_in_bytes`]: V1_NONE,
        [`${V1}/memory.stat`]: `cache 4096\nhierarchical_memory_limit ${800 * MIB}\nhierarchical_memsw_limit ${MIB}\n`,
      },
      { bytes: 800 * MIB, file: `/${V1}/memory.stat` },
    ],
    ['the word max', '0::/\n', { [`${V2}/memory.max`]: 'max\n' }, null],
    [
      'the value that means "no limit" in cgroup v1',
      '4:memory:/\n',
      { [`${V1}/memory.limit_in_bytes`]: V1_NONE },
      null,
    ],
    ['more than the machine has', '0::/\n', { [`${V2}/memory.max`]: `${2 * MACHINE}\n` }, null],
    ['no file with a limit', '0::/a/b\n', {}, null],
    ['a cgroup outside of the namespace', '0::/../../x\n', { 'memory.max': `${MIB}\n` }, null],
  ])('is read correctly with %s', (_, membership, files, expected) => {
    write('proc/self/cgroup', membership);
    for (const [path, text] of Object.entries(files)) write(path, text);
    expect(containerLimit(root)).toEqual(expected);
  });

  it('is null on a system without cgroups', () => {
    rmSync(join(root, 'proc'), { recursive: true });
    expect(containerLimit(root)).toBeNull();
  });
});

describe('the division of the memory', () => {
  it.each([384, 512, 700, 1_024, 2_048, 8_192, 65_536])('stays below a limit of %d MiB', (limitMiB) => {
    const plan = planMemory(limitMiB * MIB);
    const parts = plan.oldSpaceMiB + 3 * plan.semiSpaceMiB;
    // Memory that a server needs in addition to jobs and heap, in MiB, as measured with a limit of 512 MiB.
    expect(limitMiB - parts).toBeGreaterThanOrEqual(112);
    expect(plan.oldSpaceMiB - plan.jobsBytes / MIB).toBeGreaterThanOrEqual(128);
    expect(plan.semiSpaceMiB).toBeGreaterThanOrEqual(8);
    expect(plan.jobsBytesMax).toBeGreaterThan(plan.jobsBytes);
  });

  it('gives a node with 2 GiB at least as much as a node without a limit', () => {
    const plan = planMemory(2_048 * MIB);
    expect(plan.semiSpaceMiB).toBe(64);
    expect(plan.slackBytes).toBe(128 * MIB);
    expect(plan.jobsBytes).toBeGreaterThanOrEqual(256 * MIB);
    expect(plan.oldSpaceMiB).toBeGreaterThanOrEqual(1_024);
    expect(plan.allocator).toEqual({});
  });
});

describe('the memory of a server', () => {
  const load = (flags: Record<string, string> = {}) => loadServerConfig({ flags, environment: {} }, 'host');
  const limited = (bytes: number) => {
    write('proc/self/cgroup', '0::/\n');
    write(`${V2}/memory.max`, `${bytes}\n`);
  };

  it('depends on the limit of the container, except for explicit settings', () => {
    limited(512 * MIB);
    expect(serverMemory(load(), root).config.values['jobs-memory-bytes']).toBe(128 * MIB);
    const given = serverMemory(load({ 'jobs-memory-bytes': '200MiB' }), root);
    expect([given.config.values['jobs-memory-bytes'], given.config.warnings]).toEqual([
      200 * MIB,
      load().warnings,
    ]);
    expect(given).toMatchObject({ limitBytes: 512 * MIB, limitFrom: `/${V2}/memory.max` });
    const own = serverMemory(load({ 'memory-limit-bytes': '1GiB' }), root);
    expect(own).toMatchObject({ limitBytes: 1_024 * MIB, limitFrom: 'memory-limit-bytes' });
  });

  it('lowers a memory for jobs that cannot fit, with a warning', () => {
    limited(512 * MIB);
    const { values, warnings } = serverMemory(load({ 'jobs-memory-bytes': '384MiB' }), root).config;
    expect(values['jobs-memory-bytes']).toBe(215 * MIB);
    expect(warnings).toContain(
      'jobs-memory-bytes is lowered from 384 to 215 MiB, the most that fits into the memory limit of 512 MiB',
    );
  });

  it('has the default settings without a limit', () => {
    const config = load();
    expect(serverMemory(config, root)).toEqual({ config, plan: null, limitBytes: 0, limitFrom: '' });
    expect(config.values['jobs-memory-bytes']).toBe(256 * MIB);
  });

  it('is rejected if it is below the minimum, and the error names a remedy', () => {
    limited(MEMORY_MIN_BYTES - 1);
    expect(() => serverMemory(load(), root)).toThrow(
      `the memory limit is 383 MiB (/${V2}/memory.max), and a node needs at least 384 MiB: raise the limit of the ` +
        'container, in Kubernetes with resources.limits.memory: 384Mi, in Docker with --memory=384m',
    );
    expect(() => serverMemory(load({ 'memory-limit-bytes': '100MiB' }), root)).toThrow(
      'the memory limit is 100 MiB (memory-limit-bytes), and a node needs at least 384 MiB: set memory-limit-bytes to ' +
        '384MiB or more',
    );
    limited(MEMORY_MIN_BYTES);
    expect(serverMemory(load(), root).plan).not.toBeNull();
  });

  it('is divided between the nodes of a development cluster', () => {
    expect(memoryPerNode(3, {}, root)).toBeNull();
    limited(3_000 * MIB);
    expect(memoryPerNode(3, {}, root)).toBe(1_000 * MIB);
    expect(memoryPerNode(9, {}, root)).toBe(MEMORY_MIN_BYTES);
    expect(memoryPerNode(3, { GEARMESH_MEMORY_LIMIT_BYTES: '700MiB' }, root)).toBe(700 * MIB);
  });
});
