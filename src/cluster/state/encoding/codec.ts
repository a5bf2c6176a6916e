import { ByteReader, ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import { type AnyFormat, count, type Format, type ReadOf, text, type WrittenOf } from './format.js';
import { record } from './record-format.js';

/**
 * Format of an entry and of a batch:
 *
 *     entry   u8 version, f64 elapsed µs, f64 wall ms, u32 count, count × (u32 length, batch)
 *     batch   u8 version, u8 kind, f64 incarnation, f64 number, u32 count, count × command
 *     command u8 number, then the fields that its declaration in `commands/` lists
 *
 * Little-endian, as in `src/shared/base/bytes.ts`. A node stops at an unknown version or kind.
 */
export const ENTRY_VERSION = 1;
export const BATCH_VERSION = 1;

export const BATCH_NODE_UP = 1;
export const BATCH_SEQUENCED = 2;

/** Size of the head of a batch, in bytes. */
export const BATCH_HEAD_BYTES = 1 + 1 + 8 + 8 + 4;

/**
 * Numbers of the commands that are written and read by hand, because they carry every job. All other commands are declared in
 * `commands/`.
 */
export const JOB_COMMAND = { submit: 1, submitAll: 2, outcomes: 3 } as const;

/** Bits of a submission's flags, which select its optional parts. */
export const SPEC_FLAG = {
  /** Two bits for the priority. */
  priority: 3,
  foreground: 4,
  uniqueKey: 8,
  retry: 16,
  runAt: 32,
  delay: 64,
  runTimeout: 128,
  startDeadline: 256,
  retention: 512,
  /** The submitter waits: the job may be dropped when no client waits for it any more. */
  waits: 1024,
  payloadBlob: 4096,
  /** The retry policy is `ENDLESS_RETRY`, which is not written out. */
  endless: 8192,
  key: 16384,
  relations: 32768,
  /** Needs `SINCE.importTurns`. */
  turn: 1 << 24,
} as const;
/** The six bits from this one on hold `RetryPolicy.fallbacks`. `retryToStore` drops those that the feature level lacks. */
export const FALLBACKS_SHIFT = 16;

/**
 * Kinds of outcomes. `completeBlob`: the result is a blob. `pausesKey` (feature level 4), then `hasStack` (level 5), can precede
 * another outcome.
 */
export const OUTCOME = {
  complete: 1,
  fail: 2,
  release: 3,
  completeBlob: 4,
  pausesKey: 5,
  hasStack: 6,
  snooze: 7,
  /** From level 6. It precedes all other kinds, with a `LIMIT_USE`. */
  usesLimit: 8,
  /** From level 6. */
  suspend: 9,
} as const;

/** Values of `Outcome.retryable`, by their stored number. Earlier releases read the last one as false. */
export const RETRYABLE = [false, true, 'by-defaults'] as const;

/**
 * First command of an incarnation of a node. It is sent alone, in a batch that has no batch number. A repetition with the same
 * nonce is answered with the same incarnation.
 */
export const NODE_UP = record({ name: text, nonce: count, grpc: text, http: text, version: text });
export type NodeUp = ReadOf<typeof NODE_UP>;

export interface BatchHead {
  readonly incarnation: number;
  readonly number: number;
  readonly nodeUp: boolean;
}

/** The log contains something that this version cannot apply. The node must stop and be updated. */
export class UnknownCommandError extends Error {
  constructor(what: string, value: number) {
    super(`${what} ${value} is not known to this version of Gearmesh: update this node`);
    this.name = 'UnknownCommandError';
  }
}

/** The state is intact, but only newer versions can read it. The node stops and changes nothing. */
export class NewerStateError extends Error {
  constructor(what: string) {
    super(`${what} was written by a newer version of gearmesh: start that version`);
    this.name = 'NewerStateError';
  }
}

/** The state is intact, but belongs to a cluster with another name. The node stops and changes nothing. */
export class ForeignStateError extends Error {
  constructor(found: string, own: string) {
    super(
      `the snapshot belongs to the cluster "${found}", but this node is started for the cluster "${own}": start it with ` +
        `--cluster-name ${found}. The data is intact: do not empty the directory`,
    );
    this.name = 'ForeignStateError';
  }
}

/**
 * Encodes a log entry from batches. An entry without batches is a Tick: it advances the clocks, fires timers and continues
 * sweeps.
 */
export function encodeEntry(elapsedUs: number, wall: number, batches: readonly Uint8Array[]): Buffer {
  let size = 1 + 8 + 8 + 4;
  for (const batch of batches) size += 4 + batch.length;
  const out = Buffer.allocUnsafeSlow(size);
  out[0] = ENTRY_VERSION;
  out.writeDoubleLE(elapsedUs, 1);
  out.writeDoubleLE(wall, 9);
  let at = out.writeUInt32LE(batches.length, 17);
  for (const batch of batches) {
    at = out.writeUInt32LE(batch.length, at);
    out.set(batch, at);
    at += batch.length;
  }
  return out;
}

/** Returns the wall ms in an entry of `encodeEntry`. Null for an empty entry, which has no time. */
export function entryWall(entry: Uint8Array): number | null {
  if (entry.length === 0) return null;
  const reader = new ByteReader(entry);
  const version = reader.u8();
  if (version !== ENTRY_VERSION) throw new UnknownCommandError('entry version', version);
  reader.f64();
  return reader.f64();
}

/** Encodes the batch that starts an incarnation of a node. */
export function encodeNodeUp(node: NodeUp): Buffer {
  const writer = new ByteWriter(256);
  writer.u8(BATCH_VERSION);
  writer.u8(BATCH_NODE_UP);
  writer.f64(0);
  writer.f64(0);
  writer.u32(1);
  NODE_UP.write(writer, node);
  return writer.take();
}

/** Reads the head of a batch without applying it. Throws MalformedBytesError or UnknownCommandError. */
export function readBatchHead(bytes: Uint8Array): BatchHead {
  const reader = new ByteReader(bytes);
  const kind = readBatchKind(reader);
  return { nodeUp: kind === BATCH_NODE_UP, incarnation: reader.f64(), number: reader.f64() };
}

/**
 * Validates a batch before the leader logs it, because an unreadable batch would stop every replica, even after a restart. Checks
 * that incarnation and number in the head equal those of the frame that contained the batch, and that the batch has at least one
 * byte for each command. The commands themselves are not decoded. Returns the name of the node for a NodeUp, '' for other
 * batches. Throws MalformedBytesError.
 */
export function checkBatch(bytes: Uint8Array, incarnation: number, batchNumber: number): string {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  const kind = reader.u8();
  if (version !== BATCH_VERSION) throw new MalformedBytesError(`a batch of version ${version}`);
  if (kind !== (incarnation === 0 ? BATCH_NODE_UP : BATCH_SEQUENCED)) {
    throw new MalformedBytesError(`a batch of kind ${kind} under incarnation ${incarnation}`);
  }
  const [own, number, commands] = [reader.f64(), reader.f64(), reader.u32()];
  if (own !== incarnation || number !== batchNumber) {
    throw new MalformedBytesError(
      `batch ${number} of incarnation ${own} in the frame of batch ${batchNumber} of incarnation ${incarnation}`,
    );
  }
  if (kind === BATCH_SEQUENCED) {
    if (commands === 0 || commands > reader.left) {
      throw new MalformedBytesError(`a batch of ${commands} commands in ${reader.left} bytes`);
    }
    return '';
  }
  const { name } = NODE_UP.read(reader);
  if (name === '' || commands !== 1 || reader.left > 0)
    throw new MalformedBytesError('a NodeUp with an invalid form');
  return name;
}

/** Reads version and kind of a batch. Throws UnknownCommandError for unknown ones. */
export function readBatchKind(reader: ByteReader): number {
  const version = reader.u8();
  if (version !== BATCH_VERSION) throw new UnknownCommandError('batch version', version);
  const kind = reader.u8();
  if (kind !== BATCH_NODE_UP && kind !== BATCH_SEQUENCED) throw new UnknownCommandError('batch kind', kind);
  return kind;
}

type ReadVariant<V> = { [K in keyof V]: { readonly kind: K } & ReadOf<V[K]> }[keyof V];
type WrittenVariant<V> = { [K in keyof V]: { readonly kind: K } & WrittenOf<V[K]> }[keyof V];

/**
 * The fields of a command that has several kinds. The kind is stored first, as a u8: `first` plus its position in `formats`.
 * Reading an unknown kind throws UnknownCommandError.
 */
export function variants<V extends Record<string, AnyFormat>>(
  what: string,
  first: number,
  formats: V,
): Format<ReadVariant<V>, WrittenVariant<V>> {
  const kinds: (keyof V)[] = Object.keys(formats);
  return {
    write(out, value) {
      out.u8(first + kinds.indexOf(value.kind));
      formats[value.kind]!.write(out, value as never);
    },
    read(reader) {
      const number = reader.u8();
      const kind = kinds[number - first];
      if (kind === undefined) throw new UnknownCommandError(what, number);
      return { kind, ...(formats[kind]!.read(reader) as object) } as ReadVariant<V>;
    },
  };
}
