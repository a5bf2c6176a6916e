import { outputOf, tool } from './tools.js';

/** Programs that every agent needs. `nice`, `ionice` and `prlimit` are looked up for the limits that use them. */
const TOOLS = ['setpriv', 'setsid', 'flock', 'getent', 'id', 'find'];
/** Minor version of util-linux 2 that added `setpriv --pdeathsig`. */
const MINOR_MIN = 33;

/** Rejects if a system program is missing or too old. */
export async function requireTools(): Promise<void> {
  TOOLS.forEach(tool);
  // The setpriv of BusyBox has no such option.
  const text = String(await outputOf([tool('setpriv'), '--version']).catch(() => ''));
  const [found = 'not from util-linux', major, minor] = /util-linux (\d+)\.(\d+)\S*/.exec(text) ?? [];
  if (Number(major) > 2 || Number(minor) >= MINOR_MIN) return;
  throw new Error(
    `the agent needs setpriv of util-linux 2.${MINOR_MIN} or newer, but ${tool('setpriv')} is ${found}: ` +
      'install a newer util-linux, or use "gearmesh work"',
  );
}
