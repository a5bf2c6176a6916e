import { readFileSync } from 'node:fs';
import { Registry } from 'prom-client';
import { AGENT_FILE, jsonSchema } from '../../../src/tools/agent/launcher/file-format.js';
import { YamlFile } from '../../../src/tools/agent/launcher/shapes.js';
import { AgentMetrics } from '../../../src/tools/agent/process/metrics.js';
import type { AgentStatus } from '../../../src/tools/agent/process/status.js';

/** A key of the agent's file. */
export interface AgentKey {
  readonly types: readonly string[];
  readonly required: boolean;
  readonly min?: number;
  readonly max?: number;
}

interface Schema {
  readonly type?: string | string[];
  readonly anyOf?: Schema[];
  readonly oneOf?: Schema[];
  readonly properties?: Record<string, Schema>;
  readonly additionalProperties?: Schema | false;
  readonly required?: string[];
  readonly minimum?: number;
  readonly maximum?: number;
}

/** Returns the keys below `schema` by their paths, in which `*` stands for a name that the user chooses. */
export function agentKeys(schema: Schema = jsonSchema(), prefix = ''): Record<string, AgentKey> {
  const formsOf = (one: Schema): Schema[] => one.anyOf ?? one.oneOf ?? [one];
  const keys: Record<string, AgentKey> = {};
  for (const { properties, additionalProperties, required = [] } of formsOf(schema)) {
    const below = { ...properties, ...(additionalProperties ? { '*': additionalProperties } : {}) };
    for (const [name, inner] of Object.entries(below)) {
      const types = formsOf(inner).flatMap(({ type }) => type ?? []);
      keys[prefix + name] = {
        types,
        required: required.includes(name),
        min: inner.minimum,
        max: inner.maximum,
      };
      Object.assign(keys, agentKeys(inner, `${prefix}${name}.`));
    }
  }
  return keys;
}

/** Returns the values that the agent reads from a file, as JSON. Throws if it rejects the file. */
export function agentValues(path: string): unknown {
  const file = new YamlFile(path, readFileSync(path, 'utf8'));
  const values = file.read(AGENT_FILE);
  if (values === undefined) throw new Error(file.problems.join('\n'));
  return JSON.parse(JSON.stringify(values, (_, value) => (value instanceof RegExp ? String(value) : value)));
}

/** Returns the metrics of the agent. Its registry is private, so they are collected while they are registered. */
export function agentMetrics(): { name: string; type: string; labels: string[] }[] {
  const found: ReturnType<typeof agentMetrics> = [];
  const { registerMetric } = Registry.prototype;
  Registry.prototype.registerMetric = (metric) => {
    const { name, type, labelNames } = metric as unknown as {
      name: string;
      type: string;
      labelNames: string[];
    };
    found.push({ name, type, labels: labelNames });
  };
  try {
    new AgentMetrics(() => ({}) as AgentStatus);
  } finally {
    Registry.prototype.registerMetric = registerMetric;
  }
  return found;
}
