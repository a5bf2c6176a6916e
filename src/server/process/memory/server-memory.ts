import { ConfigError, environmentNameOf, OPTIONS, type ServerConfig } from '../../config/index.js';
import { type ContainerLimit, containerLimit } from './container-limit.js';
import { MEMORY_MIN_BYTES, type MemoryPlan, planMemory } from './memory-plan.js';

const SETTING = 'memory-limit-bytes';
const JOBS = 'jobs-memory-bytes';
const MIB = 1024 * 1024;
const MIN_MIB = MEMORY_MIN_BYTES / MIB;

export interface ServerMemory {
  /** Configuration of the server. `plan` provides the default and the largest value of its `jobs-memory-bytes`. */
  readonly config: ServerConfig;
  /** Null without a limit: the node then uses the defaults of its settings. */
  readonly plan: MemoryPlan | null;
  /** 0 without a limit. */
  readonly limitBytes: number;
  /** Name of the setting or path of the file with the limit; '' without a limit. */
  readonly limitFrom: string;
}

/**
 * Plans how a server uses its memory. The limit is `memory-limit-bytes` if that is set, otherwise the limit of the container.
 * Throws `ConfigError` if the limit is below the minimum.
 */
export function serverMemory(config: ServerConfig, root = '/'): ServerMemory {
  const given = config.values[SETTING];
  const limit = given > 0 ? { bytes: given, file: SETTING } : containerLimit(root);
  if (limit === null) return { config, plan: null, limitBytes: 0, limitFrom: '' };
  if (limit.bytes < MEMORY_MIN_BYTES) throw new ConfigError([limitError(limit)]);
  const plan = planMemory(limit.bytes);
  return { config: fitted(config, plan, limit.bytes), plan, limitBytes: limit.bytes, limitFrom: limit.file };
}

function fitted(
  config: ServerConfig,
  { jobsBytes, jobsBytesMax }: MemoryPlan,
  limitBytes: number,
): ServerConfig {
  const wanted = config.origins[JOBS] === 'default' ? jobsBytes : config.values[JOBS];
  const warnings = [...config.warnings];
  if (wanted > jobsBytesMax) {
    warnings.push(
      `${JOBS} is lowered from ${Math.floor(wanted / MIB)} to ${jobsBytesMax / MIB} MiB, the most that fits into the memory limit of ${Math.floor(limitBytes / MIB)} MiB`,
    );
  }
  return { ...config, values: { ...config.values, [JOBS]: Math.min(wanted, jobsBytesMax) }, warnings };
}

function limitError({ bytes, file }: ContainerLimit): string {
  const remedy =
    file === SETTING
      ? `set ${SETTING} to ${MIN_MIB}MiB or more`
      : `raise the limit of the container, in Kubernetes with resources.limits.memory: ${MIN_MIB}Mi, in Docker with --memory=${MIN_MIB}m`;
  return `the memory limit is ${Math.floor(bytes / MIB)} MiB (${file}), and a node needs at least ${MIN_MIB} MiB: ${remedy}`;
}

/**
 * Returns the memory limit for each node of a development cluster that shares this machine or container, bytes; null without a
 * limit. A limit in GEARMESH_MEMORY_LIMIT_BYTES applies to each node. The limit of a container is divided between the nodes, but
 * each gets at least the minimum, so that the cluster also starts in a small container.
 */
export function memoryPerNode(
  nodes: number,
  environment: Readonly<Record<string, string | undefined>>,
  root = '/',
): number | null {
  const given = OPTIONS[SETTING].parse(environment[environmentNameOf(SETTING)] ?? '') ?? 0;
  if (given > 0) return given;
  const limit = containerLimit(root);
  return limit === null ? null : Math.max(MEMORY_MIN_BYTES, Math.floor(limit.bytes / nodes));
}
