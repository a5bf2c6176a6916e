import { parseArgs } from 'node:util';

export interface LauncherFlags {
  readonly config?: string;
  readonly runtimeDir?: string;
  readonly delegatedCgroup?: boolean;
}

/** Parses the arguments after `gearmesh agent`. Returns null for a subcommand, `--help`, a repeated flag or an error, which the full CLI handles. */
export function launcherFlags(args: string[]): LauncherFlags | null {
  try {
    const { values, tokens } = parseArgs({
      args,
      tokens: true,
      options: {
        config: { type: 'string' },
        'runtime-dir': { type: 'string' },
        'delegated-cgroup': { type: 'boolean' },
      },
    });
    if (Object.values(values).includes('') || tokens.length > Object.keys(values).length) return null;
    return {
      config: values.config,
      runtimeDir: values['runtime-dir'],
      delegatedCgroup: values['delegated-cgroup'],
    };
  } catch {
    return null;
  }
}
