/**
 * Format of snapshots: a manifest and the packs that it refers to. A pack (`pack-0000000000000007`) contains pages one
 * after the other. It is written by one snapshot, or is a link to a spill file, and never changes. The manifest
 * (`manifest-0000000000000007`) lists every page of its snapshot with pack, offset and checksum. A page that has not
 * changed since an earlier snapshot is listed again instead of written again.
 */

import { ByteReader, ByteWriter } from '../../shared/base/bytes.js';
import { crc32 } from '../../shared/base/crc32.js';
import type { Membership, SnapshotMark } from '../consensus/types.js';
import { newerFormat } from './errors.js';

const FORMAT = 1;
const MAGIC = 'gearmesh snapshot';

export interface PageRef {
  readonly key: string;
  readonly version: number;
  /** Number of the pack that contains the page. */
  readonly pack: number;
  readonly offset: number;
  readonly length: number;
  readonly crc: number;
}

export interface Manifest {
  readonly number: number;
  readonly mark: SnapshotMark;
  /** Pages in the order in which they were added to the snapshot. */
  readonly pages: ReadonlyMap<string, PageRef>;
  /** Size of each pack in use, in bytes. */
  readonly packs: ReadonlyMap<number, number>;
  /** Total size of all pages in bytes. */
  readonly bytes: number;
}

const digits = (number: number): string => String(number).padStart(16, '0');
export const manifestName = (number: number): string => `manifest-${digits(number)}`;
export const packName = (number: number): string => `pack-${digits(number)}`;

/** Returns the number in the name of a manifest or pack; null for any other name. */
export function numberOf(kind: 'manifest' | 'pack', name: string): number | null {
  const match = /^(manifest|pack)-(\d{16})$/.exec(name);
  return match !== null && match[1] === kind ? Number.parseInt(match[2]!, 10) : null;
}

export interface SparsePack {
  readonly pack: number;
  readonly pages: PageRef[];
  used: number;
  unused: number;
}

/** Returns those of `packs` of which `pages` use less than half, and those up to `expiredUpTo` with any unused bytes. The emptiest is first. */
export function sparsePacks(
  pages: Iterable<PageRef>,
  packs: ReadonlyMap<number, number>,
  expiredUpTo = 0,
): SparsePack[] {
  const all = new Map<number, SparsePack>();
  for (const page of pages) {
    const { pack, length } = page;
    const size = packs.get(pack);
    if (size === undefined || length === 0) continue;
    const one = all.get(pack) ?? { pack, pages: [], used: 0, unused: size };
    all.set(pack, one);
    one.pages.push(page);
    one.used += length;
    one.unused -= length;
  }
  return [...all.values()]
    .filter(({ pack, used, unused }) => unused > (pack > expiredUpTo ? used : 0))
    .sort((a, b) => a.used - b.used);
}

export function encodeManifest(manifest: Manifest): Buffer {
  const out = new ByteWriter(64 * 1024);
  out.string(MAGIC);
  out.u32(FORMAT);
  out.f64(manifest.number);
  out.f64(manifest.mark.index);
  out.f64(manifest.mark.term);
  out.string(JSON.stringify(manifest.mark.membership));
  out.u32(manifest.packs.size);
  for (const [number, bytes] of manifest.packs) {
    out.f64(number);
    out.f64(bytes);
  }
  out.u32(manifest.pages.size);
  for (const page of manifest.pages.values()) {
    out.string(page.key);
    out.f64(page.version);
    out.f64(page.pack);
    out.f64(page.offset);
    out.u32(page.length);
    out.u32(page.crc);
  }
  out.u32(crc32(out.view()));
  return out.take();
}

/** Returns null if the bytes are not an intact manifest with this number. Throws `FORMAT` for a manifest of a newer version. */
export function decodeManifest(bytes: Buffer, number: number): Manifest | null {
  const end = bytes.length - 4;
  if (end < 0 || crc32(bytes.subarray(0, end)) !== bytes.readUInt32LE(end)) return null;
  const input = new ByteReader(bytes, 0, end);
  if (input.string() !== MAGIC) return null;
  const format = input.u32();
  if (format > FORMAT) throw newerFormat(`the snapshot ${manifestName(number)}`);
  if (format !== FORMAT || input.f64() !== number) return null;
  const index = input.f64();
  const term = input.f64();
  const membership = JSON.parse(input.string()) as Membership;
  const packs = new Map<number, number>();
  for (let left = input.u32(); left > 0; left--) packs.set(input.f64(), input.f64());
  const pages = new Map<string, PageRef>();
  let total = 0;
  for (let left = input.u32(); left > 0; left--) {
    const key = input.string();
    const version = input.f64();
    const pack = input.f64();
    const offset = input.f64();
    const length = input.u32();
    const crc = input.u32();
    pages.set(key, { key, version, pack, offset, length, crc });
    total += length;
  }
  return { number, mark: { index, term, membership }, pages, packs, bytes: total };
}
