import { createHash } from 'node:crypto';
import type { BlobStatistics } from '../../../../src/cluster/node/blobs/blobs.js';
import type { BlobWriter } from '../../../../src/cluster/node/index.js';
import type { BlobRef, GearmeshError, JobView } from '../../../../src/cluster/state/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/** Bytes that look random, and are the same for the same seed. */
export function content(size: number, seed = 1): Buffer {
  const out = Buffer.allocUnsafe(size);
  let x = seed * 2_654_435_761;
  for (let i = 0; i < size; i++) {
    x = (Math.imul(x, 1_664_525) + 1_013_904_223) >>> 0;
    out[i] = x >>> 24;
  }
  return out;
}

export function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}

/** A simulated cluster with helpers for payloads outside the log. */
export class BlobFixture extends SimFixture {
  static override async started(
    seed: number,
    options: ConstructorParameters<typeof SimFixture>[1] = {},
  ): Promise<BlobFixture> {
    const fixture = new BlobFixture(seed, options);
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  statistics(node: SimNode): BlobStatistics {
    return node.node!.engine!.blobs.statistics;
  }

  /** Starts an upload. `size`: the announced size in bytes; -1: unknown. */
  begin(node: SimNode, size = -1, signal?: AbortSignal): Promise<BlobWriter> {
    return this.settled(node.node!.createBlob(size, signal === undefined ? {} : { signal }));
  }

  /** Writes the bytes to an upload, in pieces of `step` bytes. */
  async give(writer: BlobWriter, bytes: Buffer, step = 100_000): Promise<void> {
    for (let at = 0; at < bytes.length; at += step) {
      await writer.write(Buffer.from(bytes.subarray(at, at + step)));
    }
  }

  /** Uploads a blob and returns its reference. */
  async upload(node: SimNode, bytes: Buffer): Promise<BlobRef> {
    const writer = await this.begin(node, bytes.length);
    const ref = await this.settled(
      this.give(writer, bytes).then(() => writer.finish()),
      60_000,
    );
    return ref;
  }

  /** Submits a job with this payload and returns the job's id. */
  async submitBlob(
    node: SimNode,
    bytes: Buffer,
    fields: Parameters<typeof jobSpec>[0] = {},
  ): Promise<string> {
    return this.submit(node, {
      payload: Buffer.alloc(0),
      payloadBlob: await this.upload(node, bytes),
      ...fields,
    });
  }

  /** The error of a submission of one job; null if it is accepted. */
  async error(node: SimNode, fields: Parameters<typeof jobSpec>[0]): Promise<GearmeshError | null> {
    const specs = [jobSpec({ id: node.node!.newJobId(), ...fields })];
    const [answer] = await this.settled(node.node!.submit('default', specs, { allOrNothing: false }));
    return answer!.error;
  }

  async read(node: SimNode, ref: BlobRef, offset = 0): Promise<Buffer> {
    const work = async (): Promise<Buffer> => {
      const parts: Uint8Array[] = [];
      for await (const bytes of node.node!.readBlob(ref, offset, {})) parts.push(Buffer.from(bytes));
      return Buffer.concat(parts);
    };
    return this.settled(work(), 60_000);
  }

  job(node: SimNode, id: string): JobView {
    return this.core(node).findJob('default', id)!;
  }

  /** Paths of the blob files on this node's disk. */
  files(node: SimNode): string[] {
    return node.disk.paths().filter((path) => path.includes('/blobs/'));
  }
}
