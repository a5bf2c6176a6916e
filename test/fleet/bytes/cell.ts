import type { Stage } from './stage.js';
import type { Request } from './wire.js';

/** What the clients of a cell do. */
export interface Scene {
  /** The requests of the client with this number. It sends each after the answer to the one before. */
  requests(client: number): readonly Request[];
  /** Size from which an answer is complete. Default: any answer, or the end of a gRPC call. */
  readonly answerBytes?: number;
  /** Runs when all clients have sent their first request. */
  trigger?(): Promise<unknown>;
  /** Is called until the fast clients have had their effect. It replaces the wait for their answers. */
  isDone?(): Promise<boolean>;
  /** A fast client repeats this request until `isDone`. */
  readonly poll?: Request;
  /** True if the node rightly rejects requests. */
  readonly mayFail?: boolean;
}

export interface Cell {
  readonly name: string;
  /** The calls whose large answers this cell stands for: its own, and those that send the same bytes through the same code. */
  readonly answersOf?: readonly string[];
  prepare(stage: Stage): Scene | Promise<Scene>;
}

export function times<Item>(length: number, make: (index: number) => Item): Item[] {
  return Array.from({ length }, (_, i) => make(i));
}
