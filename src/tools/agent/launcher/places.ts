import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const DEFAULT_FILE = '/etc/gearmesh/agent.yaml';

export function defaultRuntimeDirectory(environment: Readonly<Record<string, string | undefined>>): string {
  if (environment.GEARMESH_AGENT_DIR) return environment.GEARMESH_AGENT_DIR;
  const uid = process.getuid?.();
  return uid === 0
    ? '/run/gearmesh-agent'
    : join(environment.XDG_RUNTIME_DIR || tmpdir(), `gearmesh-agent-${uid}`);
}

export function controlSocketIn(runtimeDirectory: string): string {
  return join(runtimeDirectory, 'control');
}
