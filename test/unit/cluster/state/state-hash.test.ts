import { describe, expect, it } from 'vitest';
import { type Core, createCore } from '../../../../src/cluster/state/index.js';
import { CoreFixture, complete, MapPayloads } from './fixture.js';

/** Goal: a difference in one field of one record is detected, and the page with the difference is identified. */
function copyOf(core: Core, change: (key: string, bytes: Uint8Array) => Uint8Array): Core {
  const copy = createCore({ payloads: new MapPayloads(), clusterName: 'test' });
  const restorer = copy.beginRestore();
  const cursor = core.beginSnapshot();
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    restorer.page(page.key, change(page.key, page.bytes!));
  }
  restorer.finish();
  return copy;
}

/** Replaces the eight bytes of the double `from` by those of `to`, wherever they occur. */
function replaced(bytes: Uint8Array, from: number, to: number): Uint8Array {
  const [old, fresh] = [Buffer.alloc(8), Buffer.alloc(8)];
  old.writeDoubleLE(from);
  fresh.writeDoubleLE(to);
  const out = Buffer.from(bytes);
  for (let at = out.indexOf(old); at >= 0; at = out.indexOf(old, at + 8)) fresh.copy(out, at);
  return out;
}

describe('the state hash', () => {
  const RUN_TIMEOUT_MS = 123_457;
  const fixture = new CoreFixture({});
  fixture.submit({ function: 'f', runTimeoutMs: RUN_TIMEOUT_MS });
  fixture.submit({ function: 'f' });

  it('is the same for an exact copy', () => {
    const copy = copyOf(fixture.core, (_, bytes) => bytes);
    expect(copy.stateHash()).toBe(fixture.core.stateHash());
  });

  it('rule: replicated inputs - a change in one field of one job changes the state hash and the hash of exactly one page', () => {
    const changed = copyOf(fixture.core, (_, bytes) => replaced(bytes, RUN_TIMEOUT_MS, RUN_TIMEOUT_MS + 1));
    expect(changed.job(1)?.runTimeoutMs).toBe(RUN_TIMEOUT_MS + 1);
    expect(changed.stateHash()).not.toBe(fixture.core.stateHash());
    const before = fixture.core.pageHashes();
    const different = [...changed.pageHashes()].filter(([key, hash]) => before.get(key) !== hash);
    expect(different).toHaveLength(1);
  });
});

/** Replaces these bytes by others of the same length, wherever they occur in a page. */
function swapped(from: string, to: string): (key: string, bytes: Uint8Array) => Uint8Array {
  return (_, bytes) => {
    const out = Buffer.from(bytes);
    for (let at = out.indexOf(from); at >= 0; at = out.indexOf(from, at + 1)) out.write(to, at);
    return out;
  };
}

/** The state hash covers only the digests of bodies. A restore compares the bodies with these digests. */
describe('payloads and results', () => {
  const large = (mark: string, bytes: number) => Buffer.concat([Buffer.from(mark), Buffer.alloc(bytes, 7)]);
  const fixture = new CoreFixture({});
  fixture.submit({ function: 'g', payload: Buffer.alloc(0) });
  fixture.submit({ function: 'g', payload: large('payload-inline', 0), priority: 2 });
  fixture.submit({ function: 'g', payload: large('payload-shared', 2_000), uniqueKey: 'u' });
  fixture.submit({ function: 'g', payload: large('payload-single', 20_000) });
  fixture.submit({
    function: 'g',
    contentType: 'type/first',
    metadata: [['key', 'metadata-value']],
    traceparent: 'trace-parent',
  });
  const session = fixture.open(3);
  const done = fixture.submit();
  fixture.outcome(session, complete(done, fixture.token(done), 'result-of-it'));
  const empty = fixture.submit({ payload: Buffer.alloc(0) });
  const nothing = { result: Buffer.alloc(0), resultBlob: null, resultContentType: '', dataCount: 4 };
  fixture.outcome(session, { kind: 'complete', seq: empty, token: fixture.token(empty), ...nothing });

  it('are restored unchanged', () => {
    const copy = copyOf(fixture.core, (_, bytes) => bytes);
    expect(copy.stateHash()).toBe(fixture.core.stateHash());
    expect(Buffer.from(copy.job(done)!.result).toString()).toBe('result-of-it');
  });

  it.each([
    ['payload-inline', 'payload-inlinf'],
    ['payload-shared', 'payload-sharee'],
    ['payload-single', 'payload-singlf'],
    ['metadata-value', 'metadata-valuf'],
    ['type/first', 'type/firsu'],
    ['trace-parent', 'trace-parenu'],
  ])('rule: replicated inputs - a restore detects one changed byte in %s', (from, to) => {
    expect(() => copyOf(fixture.core, swapped(from, to))).toThrow(
      /job \d+ has another payload than was submitted/,
    );
  });

  it('rule: replicated inputs - a restore detects a result with one changed byte', () => {
    expect(() => copyOf(fixture.core, swapped('result-of-it', 'result-of-iu'))).toThrow(
      `job ${done} has another result than its worker reported`,
    );
  });
});
