import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { START_AFTER_WRITES, SyncThread } from '../../../../src/cluster/storage/sync-thread.js';

it('the sync thread takes one small write at a time, and reports errors of the write and of the sync', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-test-'));
  const path = join(directory, 'file');
  const fds = [openSync(path, 'w'), openSync(path, 'r'), openSync('/dev/null', 'w')] as const;
  onTestFinished(() => {
    for (const fd of fds) closeSync(fd);
    rmSync(directory, { recursive: true });
  });
  const thread = new SyncThread();
  const parts = [Buffer.from('ab'), Buffer.from('cd')];
  for (let i = 0; i < START_AFTER_WRITES; i++) expect(thread.write(fds[0], parts, 100)).toBeNull();
  while ((await thread.write(fds[0], parts, 0)) === null) await sleep(10);

  await expect(thread.write(fds[1], parts, 0)).rejects.toMatchObject({ code: 'EBADF', syscall: 'write' });
  await expect(thread.write(fds[2], parts, 0)).rejects.toMatchObject({ syscall: 'fdatasync' });
  expect(thread.write(fds[0], [Buffer.alloc(4 << 20)], 0)).toBeNull();
  const pending = thread.write(fds[0], parts, 3);
  expect(thread.write(fds[0], [Buffer.from('no')], 0)).toBeNull();
  await pending;
  expect(readFileSync(path, 'utf8')).toBe('abcabcd');
});
