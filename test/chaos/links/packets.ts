import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Conditions } from './conditions.js';

const run = promisify(execFile);
const TABLE = 'chaos';
const NAMESPACE_FOLDER = '/run/netns';

/**
 * Address prefixes on the bridge 10.99.0.0/16. Nodes have addresses in `NODE_NET`. The proxies in front of the nodes listen in
 * `PROXY_NET`, and connect to the nodes from `SOURCE_NET`.
 */
export const NODE_NET = '10.99.0';
export const PROXY_NET = '10.99.1';
export const SOURCE_NET = '10.99.2';
export const namespaceOf = (name: string): string => `gearmesh-${name}`;
const numberOf = (name: string): number => Number(name.slice(1));
export const addressIn = (net: string, name: string): string => `${net}.${numberOf(name)}`;

/** Returns the nftables rules that drop packets from one node to the others. */
export function rulesOf(name: string, names: readonly string[], conditions: Conditions): string {
  const rules: string[] = [];
  for (const other of names) {
    if (other === name) continue;
    const { cut, lossPermille } = conditions.of(name, other);
    const addresses = `{ ${addressIn(PROXY_NET, other)}, ${addressIn(SOURCE_NET, other)} }`;
    if (cut) rules.push(`ip daddr ${addresses} counter drop`);
    else if (lossPermille > 0) {
      rules.push(`ip daddr ${addresses} numgen random mod 1000 < ${lossPermille} counter drop`);
    }
  }
  const chain = ['chain out {', 'type filter hook output priority 0; policy accept', ...rules, '}'].join(
    '\n',
  );
  // Creates the table if it does not exist, because deleting a missing table fails.
  return `table ip ${TABLE} { }\ndelete table ip ${TABLE}\ntable ip ${TABLE} {\n${chain}\n}\n`;
}

/**
 * A network namespace for each node, joined by a bridge that this process uses too. This process must run in a network namespace
 * of its own, so that all these networks disappear when the process ends.
 */
export class Packets {
  readonly #names: readonly string[];
  readonly #conditions: Conditions;
  /** Number of packets dropped by earlier rules. Replacing the rules resets the counters of nftables. */
  #dropped = 0;
  #last: Promise<void> = Promise.resolve();
  /**
   * The first error that occurred while rules were set; null if there was none. After an error, logged faults may not be in
   * effect.
   */
  failure: Error | null = null;

  constructor(names: readonly string[], conditions: Conditions) {
    this.#names = names;
    this.#conditions = conditions;
    conditions.onChange(() => this.#change());
  }

  build(): void {
    const ip = (line: string): void => {
      execFileSync('ip', line.split(' '));
    };
    // `ip netns` creates a file for each namespace. The files are kept on a mount that disappears when this process ends.
    mkdirSync(NAMESPACE_FOLDER, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', NAMESPACE_FOLDER]);
    ip('link set lo up');
    ip('link add gearmesh type bridge');
    ip('link set gearmesh up');
    ip(`addr add ${NODE_NET}.254/16 dev gearmesh`);
    for (const name of this.#names) {
      ip(`addr add ${addressIn(PROXY_NET, name)}/16 dev gearmesh`);
      ip(`addr add ${addressIn(SOURCE_NET, name)}/16 dev gearmesh`);
      const namespace = namespaceOf(name);
      ip(`netns add ${namespace}`);
      ip(`link add ${name} type veth peer name eth0 netns ${namespace}`);
      ip(`link set ${name} master gearmesh up`);
      ip(`-n ${namespace} link set lo up`);
      ip(`-n ${namespace} addr add ${addressIn(NODE_NET, name)}/16 dev eth0`);
      ip(`-n ${namespace} link set eth0 up`);
    }
  }

  /** Applies changes one after the other, so that the rules of the last change remain. */
  #change(): void {
    this.#last = this.#last
      .then(() => this.#set())
      .catch((error: Error) => {
        this.failure ??= error;
      });
  }

  async #set(): Promise<void> {
    this.#dropped += await this.#counted();
    for (const name of this.#names) {
      const child = run('ip', ['netns', 'exec', namespaceOf(name), 'nft', '-f', '-']);
      child.child.stdin?.end(rulesOf(name, this.#names, this.#conditions));
      await child;
    }
  }

  /** Number of packets dropped by the current rules. */
  async #counted(): Promise<number> {
    let sum = 0;
    for (const name of this.#names) {
      const { stdout } = await run('ip', ['netns', 'exec', namespaceOf(name), 'nft', 'list', 'ruleset']);
      for (const [, packets] of stdout.matchAll(/counter packets (\d+)/g)) sum += Number(packets);
    }
    return sum;
  }

  /** Number of packets dropped so far. */
  async dropped(): Promise<number> {
    await this.#last;
    return this.#dropped + (await this.#counted());
  }
}
