import { GearmeshError } from '../../state/errors.js';
import type { BlobRef } from '../../state/types.js';
import type { BlobClaims } from './claims.js';
import { checkRef, isUncounted, mismatch } from './errors.js';

/** Maximum number of proposals of one call. A call is proposed again if the membership changed in the meantime. */
const PROPOSALS_MAX = 10;
/** Maximum number of concurrent recounts of one call. */
const RECOUNTS_MAX = 16;

/** The parts of a node that a call with references to blobs uses. */
export interface BlobReferences {
  readonly claims: BlobClaims;
  /** Obtains a new proof that a majority stores the blob. Rejects with `GearmeshError` if no majority does. */
  recount(ref: BlobRef, signal: AbortSignal | undefined): Promise<void>;
  drop(id: string): void;
}

/** The answer to one submission or outcome. */
interface Answer {
  readonly error: GearmeshError | null;
}

/** A call whose submissions or outcomes refer to blobs. */
export interface BlobCall<T extends Answer> {
  /** The blob of each submission or outcome; null if it refers to none. */
  readonly refs: readonly (BlobRef | null)[];
  /** Name of the API field in which the caller refers to blobs, for error messages. */
  readonly field: 'payload_blob' | 'result_blob';
  /**
   * Proposes the submissions or outcomes at these positions. May be called several times. Without `together`, the first call gets
   * the positions that need no recount, possibly none.
   */
  readonly propose: (positions: readonly number[]) => Promise<readonly T[]>;
  /** The answer for a position that was not proposed, or whose proposal failed. */
  readonly refused: (position: number, error: GearmeshError) => T;
  readonly signal?: AbortSignal | undefined;
  /** True if the submissions must be applied all together or not at all. */
  readonly together?: boolean;
}

/**
 * Proposes submissions or outcomes that refer to blobs, and returns an answer for each position in `refs`. The state machine
 * rejects a blob without a valid proof that a majority stores it. A proof becomes invalid when it expires or the membership
 * changes. The blob is then recounted and proposed again, without an error for the caller. If no majority has a blob, the
 * submission or outcome that refers to it is rejected. With `together`, the whole call is rejected.
 */
export async function proposeWithBlobs<T extends Answer>(
  blobs: BlobReferences,
  call: BlobCall<T>,
): Promise<T[]> {
  const { claims } = blobs;
  const { refs, field } = call;
  for (const ref of refs) if (ref !== null) checkRef(ref);
  const failed = new Map<number, GearmeshError>();
  refs.forEach((ref, position) => {
    if (ref !== null && claims.differs(ref)) failed.set(position, mismatch(field));
  });
  const checkedRefs = refs.map((ref, position) => (failed.has(position) ? null : ref));
  for (const ref of checkedRefs) if (ref !== null) claims.addReference(ref.id);
  const endReference = (ref: BlobRef | null, how: 'unknown' | 'refused' | 'settled'): void => {
    if (ref !== null && claims.endReference(ref, how)) blobs.drop(ref.id);
  };
  let answers: T[];
  try {
    answers = await (call.together === true ? proposeTogether : proposeSeparately)(blobs, call, failed);
    await proposeUncounted(blobs, call, answers, failed);
  } catch (error) {
    const unknown = !(error instanceof GearmeshError) || error.outcome === 'UNKNOWN';
    for (const ref of checkedRefs) endReference(ref, unknown ? 'unknown' : 'refused');
    throw error;
  }
  checkedRefs.forEach((ref, position) => {
    const { error } = answers[position]!;
    endReference(ref, error === null ? 'settled' : error.outcome === 'UNKNOWN' ? 'unknown' : 'refused');
  });
  return answers;
}

async function proposeTogether<T extends Answer>(
  blobs: BlobReferences,
  call: BlobCall<T>,
  failed: Map<number, GearmeshError>,
): Promise<T[]> {
  const all = [...call.refs.keys()];
  await recountStale(blobs, call, all, failed);
  // Positions in `failed` are proposed too, without a proof. The state machine then rejects the whole call.
  const answers = [...(await call.propose(all))];
  explainUncounted(answers, failed);
  return answers;
}

/** Proposes positions separately, so that a recount delays no other position. */
async function proposeSeparately<T extends Answer>(
  blobs: BlobReferences,
  call: BlobCall<T>,
  failed: Map<number, GearmeshError>,
): Promise<T[]> {
  const { refs, propose, refused } = call;
  const answers = new Array<T>(refs.length);
  for (const [position, error] of failed) answers[position] = refused(position, error);
  const left = [...refs.keys()].filter((position) => !failed.has(position));
  const isStale = (position: number): boolean => {
    const ref = refs[position] ?? null;
    return ref !== null && blobs.claims.isStale(ref);
  };
  const stale = left.filter(isStale);
  const errors: { readonly positions: readonly number[]; readonly error: unknown }[] = [];
  let proposedCount = 0;
  const proposePart = async (positions: readonly number[]): Promise<void> => {
    try {
      const results = await propose(positions);
      positions.forEach((position, i) => {
        answers[position] = results[i]!;
      });
      proposedCount += positions.length;
    } catch (error) {
      errors.push({ positions, error });
    }
  };
  const ready = proposePart(left.filter((position) => !stale.includes(position)));
  await runLimited(stale, async (position) => {
    await recountStale(blobs, call, [position], failed);
    const error = failed.get(position);
    if (error?.code === 'INVALID_FIELD') answers[position] = refused(position, error);
    else await proposePart([position]);
  });
  await ready;
  for (const { positions, error } of errors) {
    // If no position was proposed, the whole call fails. Otherwise only the positions of the failed proposal get the error.
    if (proposedCount === 0 || !(error instanceof GearmeshError)) throw worst(errors.map((one) => one.error));
    for (const position of positions) answers[position] = refused(position, error);
  }
  explainUncounted(answers, failed);
  return answers;
}

/** Returns an error whose outcome is unknown if there is one, otherwise the first error. */
function worst(errors: readonly unknown[]): unknown {
  const unknown = (error: unknown): boolean =>
    !(error instanceof GearmeshError) || error.outcome === 'UNKNOWN';
  return errors.find(unknown) ?? errors[0];
}

/** Runs `work` for all positions, at most `RECOUNTS_MAX` at a time. */
async function runLimited(
  positions: readonly number[],
  work: (position: number) => Promise<void>,
): Promise<void> {
  const left = [...positions];
  const next = async (): Promise<void> => {
    for (let one = left.shift(); one !== undefined; one = left.shift()) await work(one);
  };
  await Promise.all(Array.from({ length: Math.min(RECOUNTS_MAX, positions.length) }, next));
}

/**
 * Retries the positions that were rejected because their proof was outdated. If the new proposal fails, its positions get the
 * error. All other answers stay unchanged.
 */
async function proposeUncounted<T extends Answer>(
  blobs: BlobReferences,
  call: BlobCall<T>,
  answers: T[],
  failed: Map<number, GearmeshError>,
): Promise<void> {
  const { propose, refused, together } = call;
  for (let tries = 1; tries < PROPOSALS_MAX; tries++) {
    const uncounted = (position: number): boolean => isUncounted(answers[position]!.error);
    let left = [...answers.keys()].filter((position) => uncounted(position) && !failed.has(position));
    if (left.length === 0 || (together === true && failed.size > 0)) return;
    if (together === true) left = [...answers.keys()];
    await recountStale(blobs, call, left, failed);
    const results = await propose(left).catch((error: unknown) => {
      if (!(error instanceof GearmeshError)) throw error;
      return left.map((position) => refused(position, error));
    });
    left.forEach((position, i) => {
      answers[position] = results[i]!;
    });
    explainUncounted(answers, failed);
  }
}

/**
 * Recounts the blobs whose proof is missing or outdated. If a blob has no majority, the error of its position is added to
 * `failed`.
 */
async function recountStale(
  blobs: BlobReferences,
  { refs, field, signal }: Pick<BlobCall<Answer>, 'refs' | 'field' | 'signal'>,
  positions: readonly number[],
  failed: Map<number, GearmeshError>,
): Promise<void> {
  await runLimited(positions, async (position) => {
    const ref = refs[position] ?? null;
    if (ref === null || failed.has(position) || !blobs.claims.isStale(ref)) return;
    try {
      await blobs.recount(ref, signal);
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      failed.set(position, error.code === 'INVALID_FIELD' ? mismatch(field) : error);
    }
  });
}

/** For each position that was rejected for lack of a proof, replaces the error by the reason why the recount failed. */
function explainUncounted<T extends Answer>(answers: T[], failed: ReadonlyMap<number, GearmeshError>): void {
  for (const [position, error] of failed) {
    const answer = answers[position]!;
    if (isUncounted(answer.error)) answers[position] = { ...answer, error };
  }
}
