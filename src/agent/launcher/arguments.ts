import { parseArgs } from 'node:util';

export interface LauncherFlags {
  readonly config?: string;
  readonly runtimeDir?: string;
  readonly delegatedCgroup?: boolean;
}

/** Parses the arguments after `gearmesh agent`. Returns null for a subcommand, `--help` or an error, which the full CLI handles. */
export function launcherFlags(args: string[]): LauncherFlags | null {
  try {
    const { values } = parseArgs({
      args,
      options: {
        config: { type: 'string' },
        'runtime-dir': { type: 'string' },
        'delegated-cgroup': { type: 'boolean' },
      },
    });
    if (Object.values(values).includes('')) return null;
    return {
      config: values.config,
      runtimeDir: values['runtime-dir'],
      delegatedCgroup: values['delegated-cgroup'],
    };
  } catch {
    return null;
  }
}
