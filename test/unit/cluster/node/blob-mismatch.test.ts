import { describe, expect, it } from 'vitest';
import type { BlobRef, GearmeshError } from '../../../../src/cluster/state/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { BlobFixture, content, sha256 } from './blob-fixture.js';

const NOTHING = Buffer.alloc(0);
const BYTES = content(300_000);

const wrongRefs = (ref: BlobRef): BlobRef[] => [
  { ...ref, digest: Buffer.alloc(32, 9) },
  { ...ref, size: ref.size - 1 },
];

const withBlob = (payloadBlob: BlobRef, fields: object = {}) => ({
  payload: NOTHING,
  payloadBlob,
  ...fields,
});

async function untilEverywhere(fixture: BlobFixture): Promise<void> {
  await fixture.until(
    () => fixture.agree() && fixture.cluster.nodes.every((node) => fixture.statistics(node).held === 1),
  );
}

async function intactEverywhere(fixture: BlobFixture, ref: BlobRef): Promise<void> {
  for (const node of fixture.cluster.nodes) {
    expect(fixture.statistics(node)).toMatchObject({ held: 1, missing: 0, fetched: 0 });
    expect(sha256(await fixture.read(node, ref))).toEqual(sha256(BYTES));
  }
}

async function errorCodeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => '',
    (error: GearmeshError) => error.code,
  );
}

describe('a blob that is referenced with a wrong size or SHA-256', () => {
  const cases: [string, (fixture: BlobFixture) => { owner: SimNode; caller: SimNode }][] = [
    ['stored the upload', (fixture) => ({ owner: fixture.follower, caller: fixture.follower })],
    ['did not store the upload', (fixture) => ({ owner: fixture.follower, caller: fixture.leader })],
  ];
  for (const [name, nodes] of cases) {
    it(`rule: blobs - is rejected at the node that ${name}, without harm to the blob`, async () => {
      const fixture = await BlobFixture.started(41);
      const { owner, caller } = nodes(fixture);
      const job = await fixture.submit(owner, { uniqueKey: 'k' });
      const ref = await fixture.upload(owner, BYTES);
      await untilEverywhere(fixture);
      for (const wrong of wrongRefs(ref)) {
        for (const fields of [{}, { uniqueKey: 'k' }]) {
          const error = await fixture.error(caller, withBlob(wrong, fields));
          expect(error).toMatchObject({ code: 'INVALID_FIELD' });
          expect(error!.violations).toMatchObject([{ field: 'payload_blob' }]);
        }
        expect(await errorCodeOf(fixture.read(caller, wrong))).toBe('INVALID_FIELD');
      }
      await fixture.pass(5_000);
      const id = await fixture.submit(owner, withBlob(ref));
      await untilEverywhere(fixture);
      expect(fixture.job(caller, id).payloadBlob).toEqual(ref);
      expect(fixture.job(caller, job).payloadBlob).toBeNull();
      await intactEverywhere(fixture, ref);
    });
  }

  it('rule: blobs - is rejected when its copies are counted again, whether the counting node has the blob or not', async () => {
    const fixture = await BlobFixture.started(42);
    const ref = await fixture.upload(fixture.leader, BYTES);
    await fixture.submit(fixture.leader, withBlob(ref));
    await untilEverywhere(fixture);
    for (const wrong of wrongRefs(ref)) {
      const recount = fixture.follower.node!.engine!.blobs.recount(wrong, undefined);
      expect(await errorCodeOf(fixture.settled(recount, 60_000))).toBe('INVALID_FIELD');
    }
    await intactEverywhere(fixture, ref);
    const one = fixture.follower;
    one.kill();
    one.disk.lose(fixture.files(one)[0]!);
    void one.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    for (const wrong of wrongRefs(ref)) {
      const recount = one.node!.engine!.blobs.recount(wrong, undefined);
      expect(await errorCodeOf(fixture.settled(recount, 60_000))).toBe('INVALID_FIELD');
    }
    await untilEverywhere(fixture);
    expect(sha256(await fixture.read(one, ref))).toEqual(sha256(BYTES));
  });
});

describe('a damaged blob', () => {
  it('is kept until another node has sent a new copy, because some of its chunks may be intact', async () => {
    const fixture = await BlobFixture.started(43);
    const id = await fixture.submitBlob(fixture.leader, BYTES);
    await untilEverywhere(fixture);
    const one = fixture.follower;
    const ref = fixture.job(one, id).payloadBlob!;
    const rest = fixture.others(one);
    for (const node of rest) node.kill();
    await fixture.pass(5_000);
    one.disk.flipBit(fixture.files(one)[0]!, 290_000);
    expect(await errorCodeOf(fixture.read(one, ref))).toBe('NO_LEADER');
    expect(fixture.statistics(one)).toMatchObject({ held: 1, missing: 1 });
    expect(fixture.files(one)).toHaveLength(1);
    for (const node of rest) void node.start();
    await fixture.until(() => fixture.cluster.allReady() && fixture.statistics(one).fetched === 1, 60_000);
    expect(fixture.statistics(one)).toMatchObject({ held: 1, bytes: BYTES.length, missing: 0 });
    expect(fixture.files(one)).toHaveLength(1);
    for (const node of rest) node.kill();
    expect(sha256(await fixture.read(one, ref))).toEqual(sha256(BYTES));
  });
});
