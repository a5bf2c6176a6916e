import { readFileSync } from 'node:fs';
import type { RealNode } from './real-cluster.js';

/** Begins a fault for `onMs` and ends it for `offMs`, again and again. Returns a function that ends it for good. */
export function alternate(begin: () => void, onMs: number, end: () => void, offMs: number): () => void {
  let timer: NodeJS.Timeout;
  const step = (isOn: boolean): void => {
    (isOn ? begin : end)();
    timer = setTimeout(step, isOn ? onMs : offMs, !isOn);
  };
  step(true);
  return () => {
    clearTimeout(timer);
    end();
  };
}

/** True if the kernel reports that a signal has stopped the process. */
export function isStopped(node: RealNode): boolean {
  return node.running && /^State:\s+T/m.test(readFileSync(`/proc/${node.pid}/status`, 'utf8'));
}

/** Lets a node run for 10 ms of every 200 ms, as a CPU limit does. `stops` returns how often the process was found stopped. */
export function starve(node: RealNode): { stops(): number; end(): void } {
  let stops = 0;
  const resume = (): void => {
    if (isStopped(node)) stops++;
    node.signal('SIGCONT');
  };
  return { stops: () => stops, end: alternate(() => node.signal('SIGSTOP'), 190, resume, 10) };
}
