import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { RealNode } from '../../support/real-cluster.js';
import { ENTRY } from '../../support/root.js';
import type { Stage } from '../stage.js';

const TIMEOUT_MS = 120_000;
const COMMAND_TIMEOUT_MS = 40_000;
const RETRY_MS = 500;

/**
 * Runs `gearmesh cluster replace` until it succeeds, as an operator would. After a timeout, reports a finding and returns
 * false.
 */
export async function replace(stage: Stage, node: RealNode): Promise<boolean> {
  const end = stage.now() + TIMEOUT_MS;
  const credentials = stage.security?.secure.adminFlags ?? [];
  let last = '';
  while (stage.now() < end) {
    const endpoints = stage.cluster.nodes.filter((one) => one !== node).map((one) => one.grpc);
    const child = spawn(
      process.execPath,
      [ENTRY, 'cluster', 'replace', node.name, '--endpoint', endpoints.join(','), ...credentials],
      { stdio: ['ignore', 'pipe', 'pipe'] },
    );
    const timeout = setTimeout(() => child.kill('SIGKILL'), COMMAND_TIMEOUT_MS);
    const output = Promise.all([text(child.stdout), text(child.stderr)]);
    const [code] = (await once(child, 'exit')) as [number | null];
    clearTimeout(timeout);
    last = (await output).join('').trim();
    if (code === 0) return stage.ensureReady(node);
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
  stage.reportFinding(`${node.name} could not be replaced within ${TIMEOUT_MS / 1_000} s: ${last}`);
  return false;
}
