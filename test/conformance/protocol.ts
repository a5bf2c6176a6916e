/** The lines between the suite and an adapter. README.md describes them. Payloads, results and checkpoints are in base64. */

export interface Greeting {
  name: string;
  numbers: number[];
}

export type Request =
  | {
      do: 'submit';
      function: string;
      payload: string;
      key?: string;
      debounce?: string;
      at_most_once?: true;
      cost?: number;
      fork?: true;
      misspelt?: true;
    }
  | { do: 'run'; function: string; payload: string }
  | { do: 'signal'; id: string; name: string; text: string }
  | { do: 'call'; input: Greeting }
  | { do: 'batch'; function: string; count: number }
  | { do: 'list'; function: string; key: string }
  | { do: 'lossy'; function: string }
  | { do: 'outbox'; url: string }
  | { do: 'stuck' };

/** An element of the input of the durable function. */
export type Planned =
  | { kind: 'run' | 'fail'; name: string }
  | { kind: 'sleep' | 'wait'; name: string; ms: number }
  | { kind: 'map'; name: string; inputs: number[]; drift?: true };

/** Options of the handler of the batch function. */
export interface Batching {
  size: number;
  wait_ms: number;
  timeout_ms?: number;
}

export type Wrap = 'cause' | 'group';

export type Step =
  | { how: 'progress'; done: number; total: number }
  | { how: 'cost'; cost: number }
  | { how: 'log'; text: string }
  | { how: 'checkpoint'; value: string }
  | { how: 'return'; result: string }
  | { how: 'throw' | 'panic' | 'permanent'; message: string; wrap?: Wrap }
  | { how: 'retry'; ms: number; pause_key: boolean; pause_limit?: boolean; wrap?: Wrap }
  | { how: 'snooze'; ms: number; pause_limit?: boolean; wrap?: Wrap }
  | { how: 'exit' };

export type Command =
  | (Request & { ref: number })
  | { do: 'work'; functions: string[]; concurrency: number; stop_ms: number; batch?: Batching }
  | { do: 'offer'; function: string }
  | { do: 'stop' }
  | ({ do: 'step'; token: number } & Step);

export type Answer =
  | { is: 'done'; ref: number; id?: string; result?: string; output?: unknown }
  | { is: 'error'; ref: number; reason: string; message: string; unknown: boolean; id?: string };

export type Event =
  | Answer
  | { is: 'ready' }
  | { is: 'ran'; name: string }
  | { is: 'batch'; inputs: string[] }
  | { is: 'stopped' }
  | {
      is: 'job';
      token: number;
      id: string;
      function: string;
      attempt: number;
      payload?: string;
      key?: string;
      metadata?: Record<string, string>;
      schedule_id?: string;
      nominal_ms?: number;
      checkpoint?: string;
    }
  | { is: 'aborted'; token: number; why: 'cancelled' | 'timeout' | 'lease-lost' | 'stopping' }
  | { is: 'saved'; token: number; ok?: boolean };
