import { describe, expect, it } from 'vitest';
import { createLogger, type LoggerOptions } from '../../../../src/server/metrics/index.js';
import { LOG_EVENTS } from '../../../../src/shared/base/log-events.js';

function capture(options: Partial<LoggerOptions> = {}) {
  const lines: string[] = [];
  const log = createLogger({
    level: 'info',
    format: 'json',
    node: 'n1',
    destination: { write: (line) => lines.push(line) },
    ...options,
  });
  return { log, lines };
}

describe('the log format json', () => {
  it('is one object per line, with time, level, node and event', () => {
    const { log, lines } = capture();
    log.warn('peer.lost', { peer: 'n2', reason: 'closed' });
    expect(lines).toHaveLength(1);
    const record = JSON.parse(lines[0]!) as Record<string, unknown>;
    expect(record).toMatchObject({
      level: 'warn',
      node: 'n1',
      peer: 'n2',
      reason: 'closed',
      event: 'peer.lost',
      msg: LOG_EVENTS['peer.lost'],
    });
    expect(record.time).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
  });

  it('contains errors with their stacks', () => {
    const { log, lines } = capture();
    log.error('node.failed', { err: new Error('disk gone') });
    expect(JSON.parse(lines[0]!)).toMatchObject({ err: { message: 'disk gone', stack: expect.any(String) } });
  });

  it('omits lines below the level of the log', () => {
    const { log, lines } = capture({ level: 'warn' });
    log.info('node.stopped');
    log.debug('node.stopped');
    expect(lines).toEqual([]);
  });
});

describe('the log format text', () => {
  it('is one readable line per event', () => {
    const { log, lines } = capture({ format: 'text' });
    log.info('peer.lost', { peer: 'n2', text: 'two words', count: 3 }, 'closed');
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(
      /^\d\d:\d\d:\d\d\.\d{3} INFO {2}n1 connection to a peer lost: closed event=peer\.lost peer=n2 text="two words" count=3\n$/,
    );
  });

  it('prevents values from forging a second line', () => {
    const { log, lines } = capture({ format: 'text' });
    log.info('peer.lost', { name: 'x\n12:00:00.000 ERROR n1 forged' }, 'a\nb');
    expect(lines[0]!.trimEnd().split('\n')).toHaveLength(1);
  });

  it('shows an error in the line and its stack after it', () => {
    const { log, lines } = capture({ format: 'text' });
    log.error('node.failed', { err: new Error('disk gone') });
    const [first, second] = lines[0]!.split('\n');
    expect(first).toContain('event=node.failed err="disk gone"');
    expect(second).toBe('    Error: disk gone');
  });
});

it.each(['json', 'text'] as const)(
  'the log format %s escapes characters that control a terminal',
  (format) => {
    const { log, lines } = capture({ format });
    const text = 'a\u009b\u202e\u2028';
    log.error('node.failed', { text, err: new Error(`\u001b${text}`) }, text);
    expect(lines[0]!.replaceAll('\n', '')).not.toMatch(/[\p{C}\p{Zl}]/u);
    expect(lines[0]).toContain('"a\\u009b\\u202e\\u2028"');
  },
);
