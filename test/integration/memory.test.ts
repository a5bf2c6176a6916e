import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CliProcess, gearmesh } from '../support/cli.js';
import { freePorts } from '../support/ports.js';

/**
 * Goal: a server derives the sizes of its heap and its job memory from its memory limit. If the limit is too low, the server
 * refuses to start and names the minimum (docs/operating/sizes.md).
 */
const MIB = 2 ** 20;
const MESSAGE = '"event":"process.memory"';

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-memory-'));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('gearmesh server --memory-limit-bytes', () => {
  it('determines the memory for jobs and the size of the heap', async () => {
    const flags = ['--data-dir', directory, '--memory-limit-bytes', '512MiB'];
    const ports = await freePorts(4);
    for (const [i, listen] of ['grpc', 'peer', 'http', 'gearman'].entries()) {
      flags.push(`--listen-${listen}`, `127.0.0.1:${ports[i]}`);
    }
    const server = new CliProcess(['server', ...flags]);
    await server.printed('"event":"leader.changed"');
    const { code, stdout, stderr } = await server.stop();
    const line = `${stdout}\n${stderr}`.split('\n').find((one) => one.includes(MESSAGE));
    expect(JSON.parse(line ?? '{}')).toMatchObject({
      limitBytes: 512 * MIB,
      limitFrom: 'memory-limit-bytes',
      jobsMemoryBytes: 128 * MIB,
      // The server sets the heap size by restarting itself with `process.execve`, which Node.js 20 does not have.
      heapFlags: 'execve' in process ? '--max-old-space-size=320 --max-semi-space-size=16' : '',
    });
    expect(code).toBe(0);
  });

  it('is refused below the minimum before any data is written', async () => {
    const data = join(directory, 'none');
    const refused = await gearmesh(['server', '--data-dir', data, '--memory-limit-bytes', '383MiB']);
    expect(refused).toEqual({
      code: 2,
      stdout: '',
      stderr:
        'gearmesh: the memory limit is 383 MiB (memory-limit-bytes), and a node needs at least 384 MiB: set ' +
        'memory-limit-bytes to 384MiB or more\n',
    });
    expect(existsSync(data)).toBe(false);
  });
});
