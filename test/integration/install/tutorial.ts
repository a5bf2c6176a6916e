import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { freeDevPort } from '../../support/ports.js';
import { ShellLine } from '../../support/shell.js';
import { outputPattern } from '../../support/shell-examples.js';

/** The commands that keep running, each with the output that shows that it is ready. */
const SERVICES: Readonly<Record<string, RegExp>> = {
  'npx gearmesh dev --nodes 1': /The cluster is ready/,
  'npm run worker': /waiting for jobs/,
};

/**
 * Follows the tutorial in an empty folder. A block of `ts` or `json` becomes the file that is named in bold before it. The commands of a
 * block of `sh` or `console` run, and those of `console` must print the lines below them.
 */
export async function followTutorial(page: string, cwd: string, tarball: string): Promise<void> {
  const port = await freeDevPort(1);
  const environment = { GEARMESH_ENDPOINT: `127.0.0.1:${port}`, npm_config_prefer_offline: 'true' };
  // Without these lines, a timeout would not show whether a command hung or all were slow.
  const history: string[] = [];
  onTestFailed(() => console.error(history.join('\n')));
  const start = (line: string): ShellLine => {
    history.push(`${new Date().toISOString()} ${line}`);
    const shell = new ShellLine(`unset FORCE_COLOR\n${line}`, { cwd, environment });
    onTestFinished(async () => void (await shell.stop()));
    return shell;
  };
  const outputOf = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await start(`set -e\n${script}`).ended;
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  };
  const blocks = [...page.matchAll(/(?:\*\*(\S+)\*\*:\n\n)?^```(\w+)\n([\s\S]*?)\n```$/gm)];
  expect(blocks.length).toBe(page.match(/^```/gm)!.length / 2);
  for (const [, file, language, text = ''] of blocks) {
    if (file !== undefined) writeFileSync(join(cwd, file), `${text}\n`);
    else if (text in SERVICES)
      await start(text.replace(' dev ', ` dev --base-port ${port} `)).printed(SERVICES[text]!);
    else if (language === 'sh') await outputOf(text.replace(/\/path\/to\/\S+/, tarball));
    else {
      expect(language, text).toBe('console');
      const steps = text
        .split(/^\$ /m)
        .slice(1)
        .map((step) => step.split('\n'));
      const outputs = (await outputOf(steps.map(([line]) => `${line}\nprintf '\\0'`).join('\n'))).split('\0');
      for (const [i, [line, ...shown]] of steps.entries())
        expect.soft(outputs[i]!.trim(), line).toMatch(outputPattern(shown));
    }
  }
}
