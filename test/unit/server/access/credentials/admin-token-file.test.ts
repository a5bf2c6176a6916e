import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { openAdminTokenFile } from '../../../../../src/server/access/credentials/admin-token-file.js';
import { Surroundings } from './fixture.js';

const FIRST = 'a'.repeat(32);
const SECOND = 'b'.repeat(43);

async function open(content: string | Uint8Array) {
  const around = new Surroundings();
  const { clock, log } = around;
  const path = around.files.write('tokens', content);
  const tokens = await openAdminTokenFile({ path, clock, log });
  onTestFinished(() => tokens.close());
  const changed = vi.fn();
  tokens.onChange(changed);
  return { around, clock, path, tokens, changed };
}

describe('the file of administrator tokens at the start', () => {
  it.each(['utf8', 'utf16le'] as const)(
    'is read in %s with a BOM, CRLF, blanks and comments',
    async (encoding) => {
      const { tokens } = await open(Buffer.from(`\ufeff${FIRST} \r\n\r\n#${FIRST}\r\n\t${SECOND}`, encoding));
      expect([tokens.find(FIRST), tokens.find(SECOND)]).toEqual(['line-1', 'line-4']);
      for (const wrong of ['', `#${FIRST}`, `${FIRST}a`, SECOND.slice(1)])
        expect(tokens.find(wrong)).toBeNull();
    },
  );

  it.each([
    ['at least 32 characters', SECOND.slice(0, 31)],
    ['at most 1024 characters', SECOND.repeat(30)],
    ['without spaces', `Bearer ${SECOND}`],
  ])('is rejected with setting, file and line, but without the token: %s', async (expected, line) => {
    const message = await open(`${FIRST}\n${line}\n`).catch(String);
    expect(message).toMatch(new RegExp(`admin-token-file = ".*tokens": line 2: expected .*${expected}$`));
    expect(message).not.toContain('bbbbbbb');
  });

  it('is rejected if it is empty, too large, missing or a folder', async () => {
    await expect(open('\n')).rejects.toThrow('contains no token');
    await expect(open(`${FIRST}\n`.repeat(40_000))).rejects.toThrow('at most 1048576 bytes');
    const { files, clock, log } = new Surroundings();
    await expect(openAdminTokenFile({ path: `${files.folder}/none`, clock, log })).rejects.toThrow(
      'does not exist',
    );
    await expect(openAdminTokenFile({ path: files.folder, clock, log })).rejects.toThrow(
      'expected a regular file',
    );
  });
});

describe('a change of the file of administrator tokens', () => {
  it('revokes a removed line and accepts a new one, even next to an invalid line', async () => {
    const { around, clock, path, tokens, changed } = await open(FIRST);
    writeFileSync(path, `short\n${SECOND}`);
    await clock.run(500, 100);
    await clock.run(100, 500);
    expect([tokens.find(FIRST), tokens.find(SECOND)]).toEqual([null, 'line-2']);
    await clock.run(500, 500);
    expect(changed).toHaveBeenCalledOnce();
    expect(around.warnings).toEqual([expect.stringContaining('line 1: expected a token of at least 32')]);
    await clock.run(60_000, 500);
    expect(around.warnings).toHaveLength(2);
  });

  it.each<[string, (path: string) => void]>([
    ['empty', (path) => writeFileSync(path, '')],
    ['missing', () => {}],
    ['unreadable', mkdirSync],
  ])('revokes all tokens while the file is %s', async (_state, replace) => {
    const { around, clock, path, tokens, changed } = await open(FIRST);
    rmSync(path);
    replace(path);
    await clock.run(500, 100);
    await clock.run(100, 500);
    expect(tokens.find(FIRST)).toBeNull();
    expect(around.warnings).toEqual([expect.stringContaining('tokens in use: 0')]);
    rmSync(path, { recursive: true, force: true });
    writeFileSync(path, FIRST);
    await clock.run(500, 500);
    expect(tokens.find(FIRST)).toBe('line-1');
    expect(changed).toHaveBeenCalledTimes(2);
  });

  it('revokes nothing if the file is empty only while it is saved', async () => {
    const { clock, path, tokens, changed } = await open(FIRST);
    writeFileSync(path, '');
    await clock.run(500, 100);
    expect(tokens.find(FIRST)).toBe('line-1');
    writeFileSync(path, FIRST);
    await clock.run(100, 500);
    expect(changed).not.toHaveBeenCalled();
  });
});
