import { describe, expect, it } from 'vitest';
import { BlobClaims } from '../../../../src/cluster/node/blobs/claims.js';
import { proposeWithBlobs } from '../../../../src/cluster/node/blobs/references.js';
import { type BlobRef, GearmeshError } from '../../../../src/cluster/state/index.js';
import { World } from '../../../simulator/world.js';

interface Answer {
  readonly summary: string;
  readonly error: GearmeshError | null;
}

function blob(n: number): BlobRef {
  return { id: `${n}`.padStart(32, '0'), size: n, digest: Buffer.alloc(32, n) };
}

/**
 * Stands in for a node. A command may refer to a blob only after the node has counted its copies on a majority. If no valid count
 * exists, the node counts again (a recount). The test decides when and how each recount ends.
 */
class Fixture {
  readonly core = { blob: (_: string): BlobRef | null => null, configuration: 1, wall: 1_000 };
  readonly claims = new BlobClaims({ clock: new World(1, () => {}).clock(0), core: this.core as never });
  readonly proposed: number[][] = [];
  readonly dropped: string[] = [];
  /** Recounts in progress, by blob id. */
  readonly counts = new Map<string, (error?: GearmeshError) => void>();
  /** Error with which the next proposal fails; null: it succeeds. */
  fails: GearmeshError | null = null;
  /** Errors with which the next proposal answers its positions. */
  errors: readonly (GearmeshError | null)[] = [];
  readonly #references = {
    claims: this.claims,
    recount: (ref: BlobRef) =>
      new Promise<void>((resolve, reject) => {
        this.counts.set(ref.id, (error) => {
          if (error !== undefined) {
            reject(error);
            return;
          }
          this.counted(ref);
          resolve();
        });
      }),
    drop: (id: string) => void this.dropped.push(id),
  };

  counted(ref: BlobRef): void {
    this.claims.addCount(ref, { configuration: 1, wall: 1_000 });
  }

  propose(refs: readonly (BlobRef | null)[], together = false): Promise<Answer[]> {
    return proposeWithBlobs<Answer>(this.#references, {
      refs,
      field: 'payload_blob',
      propose: async (positions) => {
        this.proposed.push([...positions]);
        const { fails } = this;
        this.fails = null;
        if (fails !== null) throw fails;
        const { errors } = this;
        this.errors = [];
        return positions.map((position) => ({ summary: `${position}`, error: errors[position] ?? null }));
      },
      refused: (position, error) => ({ summary: `refused ${position}`, error }),
      together,
    });
  }
}

const OUTDATED = new GearmeshError('NO_LEADER', { metadata: { reason: 'BLOB_UNCOUNTED' } });
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const summary = (answers: readonly Answer[]) => answers.map((one) => [one.summary, one.error?.code ?? '']);

describe('a call that refers to blobs', () => {
  it('proposes items without a blob or with a counted blob at once, and each other item after its recount', async () => {
    const fixture = new Fixture();
    fixture.counted(blob(1));
    const answers = fixture.propose([blob(2), null, blob(1), blob(3)]);
    await nextTurn();
    expect(fixture.proposed).toEqual([[1, 2]]);
    fixture.counts.get(blob(3).id)!();
    await nextTurn();
    expect(fixture.proposed).toEqual([[1, 2], [3]]);
    fixture.counts.get(blob(2).id)!();
    expect(summary(await answers)).toEqual([
      ['0', ''],
      ['1', ''],
      ['2', ''],
      ['3', ''],
    ]);
    expect(fixture.proposed).toEqual([[1, 2], [3], [0]]);
  });

  it('waits for all recounts if its items must be proposed together', async () => {
    const fixture = new Fixture();
    const answers = fixture.propose([blob(1), null], true);
    await nextTurn();
    expect(fixture.proposed).toEqual([]);
    fixture.counts.get(blob(1).id)!();
    await answers;
    expect(fixture.proposed).toEqual([[0, 1]]);
  });

  it('proposes all items again if they belong together and one proof was outdated', async () => {
    const fixture = new Fixture();
    fixture.counted(blob(1));
    fixture.errors = [OUTDATED, new GearmeshError('WRONG_STATE')];
    const answers = await fixture.propose([blob(1), null], true);
    expect(answers.map(({ error }) => error)).toEqual([null, null]);
    expect(fixture.proposed).toEqual(Array(2).fill([0, 1]));
  });

  it('keeps the answers of accepted items if the second proposal of another item fails', async () => {
    const fixture = new Fixture();
    fixture.counted(blob(1));
    fixture.errors = [OUTDATED];
    const answers = fixture.propose([blob(1), null]);
    fixture.fails = new GearmeshError('NO_LEADER');
    expect(summary(await answers)).toEqual([
      ['refused 0', 'NO_LEADER'],
      ['1', ''],
    ]);
  });

  it('returns a result for each item if only some proposals fail, and rejects if all fail', async () => {
    const fixture = new Fixture();
    fixture.fails = new GearmeshError('NO_LEADER');
    const answers = fixture.propose([null, blob(1)]);
    await nextTurn();
    fixture.counts.get(blob(1).id)!();
    expect(summary(await answers)).toEqual([
      ['refused 0', 'NO_LEADER'],
      ['1', ''],
    ]);
    fixture.fails = new GearmeshError('NO_LEADER');
    await expect(fixture.propose([null, null])).rejects.toMatchObject({ code: 'NO_LEADER' });
  });

  it('rule: blobs - a blob that is referenced with a wrong size or SHA-256 is not proposed, and stays available to its owner', async () => {
    const fixture = new Fixture();
    fixture.counted(blob(1));
    for (const wrong of [
      { ...blob(1), size: 9 },
      { ...blob(1), digest: Buffer.alloc(32, 9) },
    ]) {
      expect(summary(await fixture.propose([wrong, null]))).toEqual([
        ['refused 0', 'INVALID_FIELD'],
        ['1', ''],
      ]);
      expect(fixture.claims.countOf(wrong)).toBeNull();
    }
    expect(fixture.proposed).toEqual([[1], [1]]);
    // The owner's upload is counted while another caller refers to the blob with a wrong size.
    const wrong = fixture.propose([{ ...blob(2), size: 9 }]);
    await nextTurn();
    fixture.counted(blob(2));
    fixture.counts.get(blob(2).id)!(new GearmeshError('NOT_FOUND'));
    await wrong;
    expect(fixture.dropped).toEqual([]);
    expect(fixture.claims.countOf(blob(1))).not.toBeNull();
    expect(fixture.claims.countOf(blob(2))).not.toBeNull();
  });
});
