import type { BlobRef } from '../../../src/cluster/state/types.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';

const BYTES_MAX = 24_000;
const PIECE_BYTES = 9_000;

/** Uploads a random payload or result as a blob to one node. Returns null if the upload failed or was aborted. */
export async function upload(
  context: WorkloadContext,
  by: string,
  random: SeededRandom,
  target: SimNode,
): Promise<BlobRef | null> {
  // A blob without a job would delay each erasure beyond the end of the run.
  if (context.loads.includes('erasure')) return null;
  const bytes = Buffer.alloc(1_000 + random.below(BYTES_MAX), random.bytes(16));
  const isSizeKnown = random.chance(500);
  // Number of pieces after which the upload is aborted; -1: it is not aborted.
  const abortAtPiece = random.chance(80) ? random.below(4) : -1;
  const { value } = await context.call(
    by,
    target,
    async (node, call) => {
      const writer = await node.createBlob(isSizeKnown ? bytes.length : -1, call);
      for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
        if (abortAtPiece * PIECE_BYTES === at) break;
        await writer.write(Buffer.from(bytes.subarray(at, at + PIECE_BYTES)));
      }
      if (abortAtPiece >= 0) {
        writer.abort();
        return null;
      }
      return writer.finish();
    },
    ignoreReply,
  );
  return value;
}
