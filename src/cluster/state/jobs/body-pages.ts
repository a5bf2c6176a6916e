import { ByteReader, type ByteWriter } from '../../../shared/base/bytes.js';
import type { PagePart } from '../snapshot/page.js';
import { type BodyStore, OWN_PAGE_BYTES, OWN_PAGE_PREFIX } from '../stores.js';
import { JOBS_PER_PAGE } from './fields.js';
import type { Numbers } from './row-pool.js';

/** Bodies up to this size are stored in the page of their job. */
export const INLINE_BODY_BYTES = 512;
/** Larger ones up to `OWN_PAGE_BYTES` share one snapshot page for each group of jobs. */
const JOBS_PER_GROUP = 16;
/** Number of groups in a page of jobs. */
export const BODY_GROUPS = JOBS_PER_PAGE / JOBS_PER_GROUP;

/** The parts of a page of jobs that are needed to write its bodies. Columns: 0 payload, 1 result. */
export interface BodySource {
  readonly number: number;
  readonly first: number;
  readonly rows: Int16Array;
  readonly bodyVersions: Numbers;
  readonly payloads: BodyStore;
  /** Handle of a job's body, 0: none. */
  body(row: number, column: number): number;
}

/** Identifies a body within its page of jobs. */
export function bodyName(place: number, column: number): number {
  return place * 2 + column;
}

export const OWN_HEAD_BYTES = 12;

/** Returns the bytes that precede a body in a page of its own. */
export function ownHead(name: number, length: number): Buffer {
  const head = Buffer.allocUnsafe(OWN_HEAD_BYTES);
  head.writeUInt32LE(1, 0);
  head.writeUInt32LE(name, 4);
  head.writeUInt32LE(length, 8);
  return head;
}

/** Returns the parts of a snapshot for bodies that are too large for the page of their jobs. */
export function freezeBodies(source: BodySource): PagePart[] {
  const parts: PagePart[] = [];
  const { rows, payloads } = source;
  for (let group = 0; group < BODY_GROUPS; group++) {
    const version = source.bodyVersions[group]!;
    if (version === 0) continue;
    const shared: { readonly name: number; readonly handle: number }[] = [];
    for (let place = group * JOBS_PER_GROUP; place < (group + 1) * JOBS_PER_GROUP; place++) {
      const row = rows[place]!;
      if (row < 0) continue;
      for (let column = 0; column < 2; column++) {
        const handle = source.body(row, column);
        if (handle === 0) continue;
        const size = payloads.length(handle);
        if (size <= INLINE_BODY_BYTES) continue;
        const name = bodyName(place, column);
        if (size <= OWN_PAGE_BYTES) shared.push({ name, handle });
        else {
          const body = { name, handle };
          parts.push({
            ...part(`${OWN_PAGE_PREFIX}${source.number}/${name}`, version, payloads, [body]),
            body,
          });
        }
      }
    }
    if (shared.length > 0) parts.push(part(`blobs/${source.number}/${group}`, version, payloads, shared));
  }
  return parts;
}

function part(
  key: string,
  version: number,
  payloads: BodyStore,
  bodies: readonly { readonly name: number; readonly handle: number }[],
): PagePart {
  return {
    key,
    version,
    encode(writer: ByteWriter): void {
      writer.u32(bodies.length);
      for (const { name, handle } of bodies) {
        writer.u32(name);
        writer.bytes(payloads.get(handle));
      }
    },
  };
}

/** Calls `take` for each body, with the job's place in its page, the column, and a view on the bytes. */
export function readBodies(
  bytes: Uint8Array,
  take: (place: number, column: number, body: Uint8Array) => void,
): void {
  const reader = new ByteReader(bytes);
  for (let count = reader.u32(); count > 0; count--) {
    const name = reader.u32();
    take(name >>> 1, name & 1, reader.bytes());
  }
}
