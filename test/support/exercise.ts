import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ENTRY, ROOT } from './root.js';
import { ShellLine } from './shell.js';
import { codeBlocks, outputPattern, section } from './shell-examples.js';

/** Runs the commands of pages that start their own nodes, in their order. */
export class Exercise {
  readonly folder = mkdtempSync(join(tmpdir(), 'gearmesh-manual-'));
  /** Texts of the page, and what stands for them. */
  readonly replacements = new Map<string, string>();
  readonly #steps: string[];
  readonly #ports: readonly number[];
  readonly #environment: Record<string, string>;
  readonly #background: ShellLine[] = [];

  /** `parts`: paths of pages. A heading after "#" selects one section. */
  constructor(parts: readonly string[], ports: readonly number[]) {
    const blocks = parts.flatMap((part) => {
      const [path, heading] = part.split('#');
      const text = readFileSync(join(ROOT, path!), 'utf8');
      return codeBlocks(heading === undefined ? text : section(text, heading), 'console');
    });
    this.#steps = blocks.join('\n').split(/^\$ /m).slice(1);
    this.#ports = ports;
    writeFileSync(join(this.folder, 'gearmesh'), `#!/bin/sh\nexec '${process.execPath}' '${ENTRY}' "$@"\n`);
    chmodSync(join(this.folder, 'gearmesh'), 0o755);
    this.#environment = {
      PATH: `${this.folder}:${process.env.PATH}`,
      // The node n1 uses the default addresses.
      GEARMESH_LISTEN_GRPC: this.#localize('127.0.0.1:7730'),
      GEARMESH_LISTEN_PEER: this.#localize('127.0.0.1:7731'),
      GEARMESH_LISTEN_HTTP: this.#localize('127.0.0.1:7732'),
      GEARMESH_LISTEN_GEARMAN: `127.0.0.1:${ports[9]}`,
    };
  }

  get endpoints(): string[] {
    return this.#environment.GEARMESH_ENDPOINT!.split(',');
  }

  /** Runs the commands before the next one that contains `text`; without it, all remaining ones. */
  async runUpTo(text?: string): Promise<void> {
    while (text === undefined ? this.#steps.length > 0 : !this.#steps[0]!.includes(text)) {
      const [line = '', ...shown] = this.#localize(this.#steps.shift()!).split(/(?<!\\)\n/);
      const [, name, value] = /^export (\w+)=(\S+)$/.exec(line) ?? [];
      const options = { cwd: this.folder, environment: this.#environment };
      if (name !== undefined) this.#environment[name] = value!;
      else if (line === 'kill $! && wait $!') await this.#background.pop()!.stop('SIGTERM');
      else if (line.endsWith(' &'))
        this.#background.push(new ShellLine(`exec ${line.slice(0, -2)}`, options));
      else {
        const { code, stdout, stderr } = await new ShellLine(line, options).ended;
        expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
        expect(stdout.trim(), line).toMatch(outputPattern(shown));
      }
    }
  }

  /** Kills the commands that run in the background. */
  async killAll(): Promise<void> {
    await Promise.all(this.#background.splice(0).map((shell) => shell.stop('SIGKILL')));
  }

  #localize(text: string): string {
    return [...this.replacements]
      .reduce((all, [shown, real]) => all.replaceAll(shown, real), text)
      .replace(/:77([345])([012])\b/g, (_, node, port) => `:${this.#ports[(node - 3) * 3 + Number(port)]}`);
  }
}
