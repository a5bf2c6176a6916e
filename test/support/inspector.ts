import { once } from 'node:events';
import { WebSocket } from 'ws';
import { type RealNode, until, WAIT_MS } from './real-cluster.js';

/** Environment for nodes that a test passes to `memoryAfterCollection`. The debugger uses any free port. */
export const INSPECTABLE = { NODE_OPTIONS: '--inspect-port=127.0.0.1:0' };

export interface Memory {
  /** Memory that the process has from the system, bytes. Includes memory that the allocator keeps after a peak. */
  readonly resident: number;
  /** Memory of objects and buffers that are still referenced, bytes. */
  readonly live: number;
}

/** Returns a node's memory after a garbage collection. Uses the debugger protocol of Node.js. */
export async function memoryAfterCollection(node: RealNode): Promise<Memory> {
  const address = (): string | undefined => /Debugger listening on (ws:\S+)/.exec(node.log())?.[1];
  if (address() === undefined) node.signal('SIGUSR1');
  await until(WAIT_MS, () => address() !== undefined);
  const socket = new WebSocket(address()!);
  await once(socket, 'open');
  try {
    const ask = async (method: string, params: object = {}): Promise<unknown> => {
      const answered = once(socket, 'message');
      socket.send(JSON.stringify({ id: 1, method, params }));
      const [message] = (await answered) as [Buffer];
      return JSON.parse(message.toString());
    };
    // Objects released by finalizers of the first collection are collected by the second.
    for (let time = 0; time < 2; time++) await ask('HeapProfiler.collectGarbage');
    const expression = '(({ heapUsed, external }) => heapUsed + external)(process.memoryUsage())';
    const answer = (await ask('Runtime.evaluate', { expression })) as {
      result: { result: { value: number } };
    };
    return { resident: node.residentBytes(), live: answer.result.result.value };
  } finally {
    socket.close();
    await once(socket, 'close');
  }
}
