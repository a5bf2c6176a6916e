import type { Scope } from '../../cluster/node/contract/access.js';
import type { CallOptions, NodeApi } from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import type { AssignedJob, BlobRef } from '../../cluster/state/types.js';
import { Activities } from './activities.js';
import type { Judge } from './judge.js';
import { type Check, errorOf, NO_STATE, type Refusal, unconfirmed } from './refusals.js';

/** Runs the calls of one caller as its judge decides. */
export class Guard {
  readonly judge: Judge;
  readonly activities: Activities;
  /** Resolves when the last delayed change has been passed on. Null while no change is delayed. */
  #delayed: Promise<void> | null = null;
  /** The references that this caller has received, each with what is needed to read its blob. */
  #blobs: WeakMap<BlobRef, Scope & { readonly permission: Permission }> | null = null;

  constructor(judge: Judge) {
    this.judge = judge;
    this.activities = new Activities(judge);
  }

  /** The node, without access checks. */
  get node(): NodeApi {
    return this.judge.parts.api;
  }

  /** True while a change waits for the replica to catch up. Later changes must then use `inOrder`. */
  get isDelayed(): boolean {
    return this.#delayed !== null;
  }

  /** Calls `act` after all delayed changes have been passed on, and after `ready`. */
  inOrder<T>(act: () => T | Promise<T>, ready?: Promise<unknown>): Promise<T> {
    return new Promise((resolve, reject) => {
      const turn: Promise<void> = Promise.all([this.#delayed, ready]).then(() => {
        if (this.#delayed === turn) this.#delayed = null;
        try {
          resolve(act());
        } catch (error) {
          reject(error);
        }
      });
      this.#delayed = turn;
    });
  }

  /**
   * Calls `act` if `check` passes, and `refused` otherwise. A change keeps its place among the changes of this caller, and is
   * passed on directly after its check.
   */
  change<T>(
    check: Check,
    call: CallOptions,
    act: () => Promise<T>,
    refused: (refusal: Refusal) => Promise<T> = rejectWith,
  ): Promise<T> {
    const refusal = check();
    const waits = refusal === null ? this.judge.mayMissRevocation : this.judge.needsCatchUp(refusal);
    if (!waits && this.#delayed === null) return this.#decide(refusal, act, refused);
    let recheck = check;
    const ready = waits
      ? this.#catchUp(check, call).then((confirmed) => {
          recheck = confirmed;
        })
      : undefined;
    return this.inOrder(() => this.#decide(recheck(), act, refused), ready);
  }

  /** As `change`, for a change that enters the audit log. */
  audited<T>(check: Check, call: CallOptions, act: (call: CallOptions) => Promise<T>): Promise<T> {
    return this.change(check, call, () => act({ ...call, actor: this.judge.actor }));
  }

  /** Throws or rejects unless the caller has the permission. Returns a promise only if the replica must catch up. */
  admit(permission: Permission, call: CallOptions, scope?: Scope): undefined | Promise<void> {
    const { judge } = this;
    const refusal = judge.check(permission, scope);
    if (refusal !== null && judge.needsCatchUp(refusal)) {
      return this.#catchUp(() => judge.check(permission, scope), call).then((check) =>
        judge.enforce(check()),
      );
    }
    judge.enforce(refusal);
    return undefined;
  }

  /** Runs a read. The permission is checked again after the wait. `show` then checks or filters the result. */
  async read<T>(
    permission: Permission,
    call: CallOptions,
    fetch: () => Promise<T>,
    show?: (found: T) => T,
  ): Promise<T> {
    const admitted = this.admit(permission, call);
    if (admitted !== undefined) await admitted;
    let found: T;
    try {
      found = await fetch();
    } finally {
      this.judge.enforceAgain(this.judge.check(permission));
    }
    return show === undefined ? found : show(found);
  }

  /** Lets the caller read a blob of this job for as long as it has the permission for the job's function. */
  offerBlob(
    ref: BlobRef | null,
    permission: Permission,
    job: Pick<AssignedJob, 'namespace' | 'function'>,
  ): void {
    if (ref === null) return;
    this.#blobs ??= new WeakMap();
    this.#blobs.set(ref, { permission, namespace: job.namespace, fn: job.function });
  }

  checkBlob(ref: BlobRef): Refusal | null {
    const offered = this.#blobs?.get(ref);
    if (offered !== undefined) return this.judge.check(offered.permission, offered);
    return (
      this.judge.check('readPayload') ?? { code: 'NOT_FOUND', message: 'the payload or result was not found' }
    );
  }

  /** Waits for the replica. Returns the check to use then: its refusals are temporary if the replica could not catch up. */
  async #catchUp(check: Check, call: CallOptions): Promise<Check> {
    if (await this.judge.parts.catchUp.wait(call.signal)) return check;
    return () => {
      const refusal = check();
      if (refusal !== null) return unconfirmed(refusal);
      return this.judge.mayMissRevocation ? NO_STATE : null;
    };
  }

  #decide<T>(
    refusal: Refusal | null,
    act: () => Promise<T>,
    refused: (refusal: Refusal) => Promise<T>,
  ): Promise<T> {
    if (refusal === null || !this.judge.record(refusal)) return act();
    return refusal.code === 'NO_LEADER' ? rejectWith(refusal) : refused(refusal);
  }
}

function rejectWith(refusal: Refusal): Promise<never> {
  return Promise.reject(errorOf(refusal));
}
