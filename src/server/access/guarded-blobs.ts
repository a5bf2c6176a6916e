import type { Uploader } from '../../cluster/node/contract/call-options.js';
import type { BlobReadOptions, BlobWriter, CallOptions } from '../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import type { BlobRef } from '../../cluster/state/types.js';
import type { Guard } from './guard.js';
import { type Check, errorOf } from './refusals.js';
import type { Rights } from './rights.js';

/** An upload names no namespace, and a caller could name a wrong one. The grants show whose quota applies. */
function uploaderOf(rights: Rights): Uploader | undefined {
  const [namespace, ...others] = new Set(rights.grantsWith('upload').map((grant) => grant.namespace));
  return namespace === undefined || others.length > 0
    ? undefined
    : { namespace, isWorker: rights.somewhere('work') };
}

/** Starts an upload that is aborted when the caller loses the permission. */
export async function createBlob(guard: Guard, size: number, call: CallOptions): Promise<BlobWriter> {
  const { judge, node, activities } = guard;
  const check: Check = () => judge.check('upload');
  const admitted = guard.admit('upload', call);
  if (admitted !== undefined) await admitted;
  const writer = await node.createBlob(size, { ...call, uploader: uploaderOf(judge.effective) });
  let withdrawal: GearmeshError | null = null;
  const cancel = activities.hold(check, (error) => {
    withdrawal = error;
    abort();
  });
  const release = (): void => {
    cancel();
    call.signal?.removeEventListener('abort', release);
  };
  const abort = (): void => {
    release();
    writer.abort();
  };
  call.signal?.addEventListener('abort', release);
  if (call.signal?.aborted) release();
  const step = async <T>(act: () => Promise<T>): Promise<T> => {
    try {
      if (withdrawal !== null) throw withdrawal;
      return await act();
    } catch (error) {
      release();
      throw withdrawal ?? error;
    }
  };
  return {
    write: (bytes) => step(() => writer.write(bytes)),
    finish: () => step(() => writer.finish()).finally(release),
    abort,
  };
}

/** Reads a blob whose reference the caller has received. The permission is checked for each chunk. */
export async function* readBlob(
  guard: Guard,
  ref: BlobRef,
  offset: number,
  call: BlobReadOptions,
): AsyncIterable<Uint8Array> {
  const { judge, node, activities } = guard;
  judge.enforce(guard.checkBlob(ref));
  const isWithdrawn = (): boolean => activities.isWithdrawn(guard.checkBlob(ref));
  const { signal, release } = activities.signal(call, isWithdrawn);
  try {
    for await (const chunk of node.readBlob(ref, offset, { ...call, signal })) {
      const refusal = guard.checkBlob(ref);
      if (activities.isWithdrawn(refusal)) throw errorOf(refusal);
      yield chunk;
    }
  } catch (error) {
    if (isWithdrawn()) judge.enforce(guard.checkBlob(ref));
    throw error;
  } finally {
    release();
  }
}
