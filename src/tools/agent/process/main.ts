import { once } from 'node:events';
import { GearmeshError } from '../../../sdk/worker/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { log, messageOf } from '../launcher/log.js';
import type { Setup } from '../launcher/messages.js';
import { Agent } from './agent.js';
import { serveControl } from './control-socket.js';
import { LauncherLink } from './launcher-link.js';

/** Runs the agent process, a child of the launcher. Ends the process. */
export async function runAgentProcess(): Promise<void> {
  // Without a listener, SIGUSR1 opens a debugger port to all users of the host. A SIGTERM for all processes of the service must
  // not cut the stop short: the launcher orders it.
  for (const signal of ['SIGUSR1', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
  process.stderr.on('error', () => {}); // jobs continue without a reader of the log
  const link = new LauncherLink();
  let agent: Agent | undefined;
  link.on('stop', async (isUrgent) => {
    await agent?.stop(isUrgent);
    process.exit(EXIT_CODES.OK.code);
  });
  link.send({ type: 'loaded' });
  const [setup] = (await once(link, 'setup')) as [Setup];
  const { user, metrics } = setup.settings;
  try {
    await serveControl(setup.controlSocket, async ({ command, name, programs = [] }) => {
      let problems: readonly string[] = [];
      if (command === 'reload' || command === 'update')
        return { ...(await agent!.reload(name, command === 'update')), status: agent!.status() };
      if (command === 'start' || command === 'stop' || command === 'restart')
        problems = await agent!.programs.control(command, programs);
      else if (command !== 'status') problems = ['the running agent is older than this command: restart it'];
      return { problems, status: agent!.status() };
    });
    if (process.getuid!() === 0) {
      process.setgroups!([]);
      process.setgid!(user.gid);
      process.setuid!(user.uid);
    }
    const starting = new Agent(link, setup);
    await starting.metrics?.listen(metrics!).catch((error: Error) => {
      throw new Error(`listen-metrics: ${error.message}`);
    });
    await starting.gearman?.listen().catch(({ code, message }: NodeJS.ErrnoException) => {
      const advice =
        code === 'EADDRINUSE' ? ': stop gearmand, or move the Gearman port of a node on this host' : '';
      throw new Error(`gearman: ${message}${advice}`);
    });
    agent = starting;
    link.on('reload', () => void agent!.reload());
    link.send({ type: 'ready' });
    await agent.start();
  } catch (error) {
    log(`gearmesh: ${messageOf(error)}`);
    const isDenied =
      error instanceof GearmeshError && ['UNAUTHENTICATED', 'PERMISSION_DENIED'].includes(error.code);
    process.exit(EXIT_CODES[isDenied ? 'PERMISSION' : 'USAGE'].code);
  }
}
