/** Goal: a reader gets the exact state and log of a node, and what the node keeps for it is limited in time and size. */

import { describe, expect, it } from 'vitest';
import { BETWEEN_CALLS_MS, BLOB_LAG_MS } from '../../../../src/cluster/node/archive/holds.js';
import type { ArchivedEntry, LogPart, StateHead } from '../../../../src/cluster/node/contract/backup.js';
import { applyEntry } from '../../../../src/cluster/node/replication/apply-entry.js';
import { type BlobRef, type Core, createCore, NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import { SERVED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { createBodyStore } from '../../../../src/cluster/storage/index.js';
import type { SimClusterOptions, SimNode } from '../../../simulator/cluster.js';
import { BlobFixture, content } from './blob-fixture.js';

const LITTLE_LOG = { snapshotLogBytes: 8 * 1024, keepLogBytes: 1024 };
const BYTES = content(5_000);

interface Base {
  readonly head: StateHead;
  readonly core: Core;
  readonly blobs: readonly BlobRef[];
}

/** Reads backups from one follower, or from the only node. */
class Reader {
  readonly node: SimNode;

  constructor(readonly fixture: BlobFixture) {
    this.node = fixture.follower ?? fixture.leader;
  }

  static async started(options: Partial<SimClusterOptions> = {}): Promise<Reader> {
    return new Reader(await BlobFixture.started(7, options));
  }

  /** Restores the snapshot. `meanwhile` runs after its first part. */
  async base(meanwhile?: () => Promise<unknown>): Promise<Base> {
    const parts = this.node.node!.backup.readState({})[Symbol.asyncIterator]();
    const next = () => this.fixture.settled(parts.next());
    const head: StateHead = (await next()).value.head;
    await meanwhile?.();
    const core = createCore({ payloads: createBodyStore(), clusterName: this.node.node!.clusterName });
    const restorer = core.beginRestore();
    const blobs: BlobRef[] = [];
    for (let part = await next(); !part.done; part = await next()) {
      for (const { key, bytes } of part.value.pages) restorer.page(key, bytes);
      blobs.push(...part.value.blobs);
    }
    restorer.finish();
    return { head, core, blobs };
  }

  follow(from: number, storedIndex = 0): AsyncIterator<LogPart> {
    return this.node.node!.backup.readLog(from, { storedIndex })[Symbol.asyncIterator]();
  }

  /** Returns the entries up to the next time at which the log is complete. */
  async catchUp(log: AsyncIterator<LogPart>): Promise<ArchivedEntry[]> {
    const part: LogPart = (await this.fixture.settled(log.next(), 20_000)).value;
    return part.completeWall === 0 ? [...part.entries, ...(await this.catchUp(log))] : [];
  }

  blob(ref: BlobRef): Promise<Buffer> {
    const read = async (): Promise<Buffer> => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of this.node.node!.backup.readBlob(ref, {})) chunks.push(Buffer.from(chunk));
      return Buffer.concat(chunks);
    };
    return this.fixture.settled(read());
  }

  /** Submits jobs until the node has taken snapshots and filled several segments of its log. */
  async load(): Promise<void> {
    const { fixture } = this;
    for (let i = 0; i < 40; i++) await fixture.submit(fixture.leader, { payload: content(30_000, i) });
    await fixture.until(() => fixture.agree());
  }

  /** Submits a job with a blob, and waits until the node has it. */
  async addBlob(): Promise<{ ref: BlobRef; release(): Promise<void> }> {
    const { fixture, node } = this;
    const ref = fixture.job(node, await fixture.submitBlob(node, BYTES, { function: 'big' })).payloadBlob!;
    const purge = { namespace: 'default', fn: 'big', states: ['queued'] } as const;
    const release = async (): Promise<void> => {
      await fixture.settled(node.node!.change('purgeQueue', purge, {}));
      await fixture.pass(2_000);
    };
    return { ref, release };
  }

  get blobFiles(): number {
    return this.fixture.statistics(this.node).held;
  }
}

describe('a backup', () => {
  it('gets no entries if its connection closes while it waits for memory', async () => {
    const { fixture, node } = await Reader.started({ nodes: 1 });
    const room = { reserve: async () => false } as never;
    const log = node.node!.backup.readLog(fixture.core(node).appliedIndex, { room })[Symbol.asyncIterator]();
    await expect(fixture.settled(log.next())).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  it.each<[string, Partial<SimClusterOptions>]>([
    ['the newest level', {}],
    ['the level of the last release', { newestLevel: SERVED_LEVEL }],
    ['jobs on disk', { jobsMemoryBytes: 0 }],
  ])(
    'rule: backup reads - has all acknowledged jobs, and its log leads to the same state: %s',
    async (_, options) => {
      const reader = await Reader.started({ ...LITTLE_LOG, ...options });
      const { fixture, node } = reader;
      const first = await reader.addBlob();
      await reader.load();
      const job = await fixture.submit(fixture.leader);
      const { head, core, blobs } = await reader.base(() => reader.load());
      expect(core.findJob('default', job)).not.toBeNull();
      expect(head).toMatchObject({
        index: core.appliedIndex,
        hash: core.stateHash(),
        level: core.level,
        jobs: 42,
      });
      expect(head.completeWall).toBeGreaterThanOrEqual(core.wall);
      expect(blobs).toEqual([first.ref]);

      const second = await reader.addBlob();
      await fixture.pass(2_000);
      const entries = await reader.catchUp(reader.follow(head.index + 1));
      for (const entry of entries) {
        applyEntry(core, entry, NO_EFFECTS);
        if (entry.hash !== '') expect(entry.hash).toBe(core.stateHash());
      }
      expect(entries.some(({ hash }) => hash !== '')).toBe(true);
      expect(entries.flatMap((entry) => entry.blobs)).toEqual([second.ref]);
      expect(`${core.appliedIndex} ${core.stateHash()}`).toBe(fixture.fingerprint(node));
    },
  );

  it('rule: backup reads - is refused by a node that cannot reach its leader', async () => {
    const reader = await Reader.started();
    const { fixture, node } = reader;
    const log = reader.follow(fixture.core(node).appliedIndex + 1);
    await reader.catchUp(log);
    for (const other of fixture.others(node)) other.kill();
    await expect(reader.catchUp(log)).rejects.toMatchObject({ code: 'NO_LEADER' });
    const parts = node.node!.backup.readState({})[Symbol.asyncIterator]();
    await expect(fixture.settled(parts.next(), 20_000)).rejects.toMatchObject({ code: 'NO_LEADER' });
  });

  it('rule: backup reads - gets no entries whose blobs the node has forgotten in a restart', async () => {
    const reader = await Reader.started({ nodes: 1 });
    const { fixture, node } = reader;
    const from = fixture.core(node).appliedIndex + 1;
    await reader.addBlob();
    const { head } = await reader.base();
    node.kill();
    void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    await expect(reader.catchUp(reader.follow(from))).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect((await reader.catchUp(reader.follow(head.index + 1)))[0]!.index).toBe(head.index + 1);
    // Entries that the reader only compares need no blobs.
    expect((await reader.catchUp(reader.follow(from, head.index)))[0]!.index).toBe(from);
    await expect(reader.catchUp(reader.follow(from - 1, from - 1))).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    await expect(reader.catchUp(reader.follow(head.index + 999))).rejects.toMatchObject({
      code: 'WRONG_STATE',
    });
  });

  it('enters the audit log, but its record in the cluster does not', async () => {
    const { fixture, node } = await Reader.started({ nodes: 1 });
    const call = { actor: { principal: 'admin', groups: [], credential: '', address: '' } };
    node.node!.backup.readState(call);
    node.node!.backup.readLog(5, call);
    await fixture.settled(node.node!.change('noteBackup', { wall: 7 }, call));
    const { access, lastBackupWall } = fixture.core(node);
    expect(access.audit.list(0, 9).map(({ action, target }) => `${action} ${target}`)).toEqual([
      'backup.read-state ',
      'backup.read-log from=5',
    ]);
    expect(lastBackupWall).toBe(7);
  });
});

describe('what a node keeps for a backup', () => {
  it('rule: backup holds - the log after a snapshot, until the reader has been away for a minute', async () => {
    const reader = await Reader.started({ nodes: 1, ...LITTLE_LOG });
    const from = (await reader.base()).head.index + 1;
    await reader.load();
    const log = reader.follow(from);
    expect((await reader.catchUp(log))[0]!.index).toBe(from);
    await log.return!();
    await reader.fixture.pass(BETWEEN_CALLS_MS + 2_000);
    await reader.load();
    await expect(reader.catchUp(reader.follow(from))).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  it('rule: backup holds - the blobs of a snapshot, as long as they are being read', async () => {
    const reader = await Reader.started({ nodes: 1 });
    const { ref, release } = await reader.addBlob();
    await reader.base(release);
    for (let i = 0; i < 3; i++) {
      expect(await reader.blob(ref)).toEqual(BYTES);
      await reader.fixture.pass(BETWEEN_CALLS_MS - 5_000);
    }
    await reader.fixture.pass(7_000);
    await expect(reader.blob(ref)).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  it('rule: backup holds - a blob of the log, until 10 minutes after the reader got its release', async () => {
    const reader = await Reader.started({ nodes: 1 });
    const { fixture, node } = reader;
    const log = reader.follow(fixture.core(node).appliedIndex + 1);
    await reader.catchUp(log);
    await (await reader.addBlob()).release();
    await fixture.pass(BLOB_LAG_MS);
    await reader.catchUp(log);
    await fixture.pass(BLOB_LAG_MS - 5_000);
    expect(reader.blobFiles).toBe(1);
    await fixture.pass(7_000);
    expect(reader.blobFiles).toBe(0);
  });

  it('rule: backup holds - no more released blobs than all jobs may have', async () => {
    const reader = await Reader.started({ nodes: 1, settings: { blobsTotalBytesMax: BYTES.length * 1.5 } });
    const files: number[] = [];
    await reader.base(async () => {
      for (let i = 0; i < 2; i++) {
        await (await reader.addBlob()).release();
        files.push(reader.blobFiles);
      }
    });
    expect(files).toEqual([1, 0]);
  });

  it('rule: backup holds - nothing while its disk is nearly full', async () => {
    const reader = await Reader.started({ nodes: 1, ...LITTLE_LOG, diskReserveBytes: 10_000_000 });
    const { fixture, node } = reader;
    const { release } = await reader.addBlob();
    await reader.load();
    const reading = reader.base(async () => {
      await release();
      await reader.load();
      const { wal } = node.node!.booted!;
      const kept = wal.segments;
      node.disk.fullAfter(5_000_000);
      await fixture.until(() => reader.blobFiles === 0 && wal.segments < kept / 2, 20_000);
    });
    await expect(reading).rejects.toMatchObject({ code: 'LIMIT_REACHED' });
    await fixture.until(() => node.disk.paths().filter((path) => path.includes('manifest')).length === 1);
  });

  it('a released blob that a new job uses', async () => {
    const reader = await Reader.started({ nodes: 1 });
    const { fixture, node } = reader;
    const { ref, release } = await reader.addBlob();
    await reader.base(release);
    await fixture.submit(node, { payload: Buffer.alloc(0), payloadBlob: ref });
    await fixture.pass(BETWEEN_CALLS_MS + 2_000);
    expect(await reader.blob(ref)).toEqual(BYTES);
  });
});
