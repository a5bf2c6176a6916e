import { closeSync, readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import type { LauncherFlags } from './arguments.js';
import { type CgroupTree, ownCgroup, takeCgroup } from './cgroups.js';
import { loadConfiguration } from './configuration.js';
import { Launcher } from './launcher.js';
import { log, messageOf } from './log.js';
import { stopWithNpm } from './npm-parent.js';
import { DEFAULT_FILE, defaultRuntimeDirectory } from './places.js';
import { RuntimeDirectory } from './runtime-directory.js';
import { onStopSignal } from './stop-signals.js';
import { ifPossible } from './tools.js';

const O_CLOEXEC = 0o2000000;

/** Runs `gearmesh agent` and returns its exit code. `entry`: path of the script of this program. */
export async function runLauncher(entry: string, flags: LauncherFlags): Promise<number> {
  let launcher: Launcher | undefined;
  const stop = (): void => (launcher === undefined ? process.exit(EXIT_CODES.OK.code) : launcher.stop());
  onStopSignal(stop);
  process.on('SIGHUP', () => launcher?.reload());
  // Ctrl-C also ends the shell of npm, which must not count as a second signal.
  stopWithNpm(() => {
    if (!launcher?.isStopping) stop();
  });
  // Without a listener, SIGUSR1 opens a debugger port to all users of the host.
  process.on('SIGUSR1', () => {});
  process.stderr.on('error', () => {}); // jobs continue without a reader of the log
  process.umask(0o022);
  closeInheritedDescriptors();
  if (process.pid === 1)
    log(
      'warning: as process 1, the agent leaves zombie processes: start it with tini or "docker run --init"',
    );

  const file = resolve(flags.config ?? DEFAULT_FILE);
  const cgroups = flags.delegatedCgroup ? delegatedCgroup() : null;
  const { configuration, problems } = await loadConfiguration(file, cgroups?.controllers ?? []);
  if (configuration === undefined) {
    for (const problem of problems) log(`gearmesh: ${problem}`);
    return EXIT_CODES.USAGE.code;
  }
  const directory = new RuntimeDirectory(resolve(flags.runtimeDir ?? defaultRuntimeDirectory(process.env)));
  try {
    if (!directory.lock()) {
      log(`gearmesh: another agent uses ${directory.path}: stop it, or choose another --runtime-dir`);
      return EXIT_CODES.CONFLICT.code;
    }
  } catch (error) {
    log(`gearmesh: runtime directory: ${messageOf(error)}`);
    return EXIT_CODES.USAGE.code;
  }
  await directory.cleanUp();
  launcher = new Launcher({ entry, file, directory, cgroups }, configuration);
  return launcher.run();
}

function delegatedCgroup(): CgroupTree | null {
  try {
    return takeCgroup(ownCgroup());
  } catch (error) {
    log(`warning: commands run without cgroups: ${messageOf(error)}`);
    return null;
  }
}

/** Closes the descriptors that commands would inherit. Node.js opens its own with the flag close-on-exec. */
function closeInheritedDescriptors(): void {
  for (const name of ifPossible(() => readdirSync('/proc/self/fdinfo')) ?? []) {
    const flags = ifPossible(
      () => /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${name}`, 'latin1'))?.[1],
    );
    if (Number(name) > 2 && flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0)
      closeSync(Number(name));
  }
}
