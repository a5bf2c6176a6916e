/** A durable step of a job, a signal, an unread message, or the cancellation that has begun a clean-up. */
export interface JournalEntry {
  /** `call` also stands for `step.map`. */
  readonly kind: 'run' | 'sleep' | 'wait' | 'call' | 'signal' | 'receive' | 'message' | 'cancel';
  readonly name: string;
  /** `open`: the worker is submitting the children. */
  readonly state: 'open' | 'waiting' | 'ended';
  /** JSON text: the result of a `run`, the value of a signal or message, or the number of children. '' without one, and in the view `basic`. */
  readonly value: string;
  /** Set if the value is stored outside the journal. `client.get` reads such values, and lists do not. */
  readonly valueId?: string | undefined;
  /** Failure that the handler has caught. */
  readonly error: { readonly code: string; readonly message: string } | undefined;
  /** Names of the signals that end a `wait`. */
  readonly signals: readonly string[];
  /** The signal that has ended a `wait`. '' before its end, and after its timeout. */
  readonly signal: string;
  /** Id of the group with the children of a `call`, else ''. */
  readonly groupId: string;
  readonly startedAt: Date;
  /** End of a `sleep`, or timeout of another step. */
  readonly dueAt: Date | undefined;
  readonly endedAt: Date | undefined;
}

export interface SignalResult {
  readonly jobId: string;
  /** Name of the wait that the signal has ended. '' if there is none so far: the signal is early, or too late. */
  readonly step: string;
  /** True if the job already had this signal or message with this value. */
  readonly duplicate: boolean;
  /** Log position of the change. Opaque. */
  readonly revision: string;
}

export interface SendOrStartResult extends SignalResult {
  /** True if this call has created the job. */
  readonly started: boolean;
}
