import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RealCluster } from '../../support/real-cluster.js';
import { importReleased, outputOf } from './program.js';

const CRONTAB = String.raw`SHELL=/bin/bash
PATH=/usr/local/bin:/usr/bin:/bin
GREETING="hello {name}"
30 2 * * mon-fri  www-data  echo "sales of $(date +\%F)" >> /var/log/sales
*/5 0-6 * * *     www-data  cd /srv && df | awk '{print}' # größe
@daily            root      cat > /srv/note%first line%second line
@reboot           www-data  /srv/warm-up {copy}
`;

const SUPERVISORD = `[supervisord]
environment=SITE="shop"

[program:queue]
command=/bin/sh /srv/worker.sh --name=w%(process_num)02d "two words" {copy}
process_name=%(program_name)s_%(process_num)02d
numprocs=2
numprocs_start=1
user=www-data
directory=/srv
umask=027
environment=SLOT="%(process_num)d",RATE="100%%",ANSWER="no"
autorestart=true
startsecs=5
stopsignal=QUIT
stopasgroup=true
stopwaitsecs=3600
stdout_logfile=/var/log/queue-%(process_num)d.out
stderr_logfile=/var/log/queue.err

[program:once]
command=/bin/true
user=root
autostart=false
exitcodes=0,2
stdout_logfile=NONE
`;

/**
 * Records a crontab and a file of supervisord, the agent's file that the release makes of both, and the values that it reads from that
 * file. In the recorded file, `/etc` stands for the folder of the two sources.
 */
export async function recordImports(program: string, folder: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-imports-'));
  const cluster = await RealCluster.start({ nodes: 1, program });
  try {
    mkdirSync(folder, { recursive: true });
    const file = join(directory, 'agent.yaml');
    const cron = ['--system', '--any-host', '--zone', 'UTC', '--endpoint', cluster.endpoints.join()];
    for (const [kind, text, flags] of [
      ['crontab', CRONTAB, cron],
      ['supervisord', SUPERVISORD, []],
    ] as const) {
      for (const place of [directory, folder]) writeFileSync(join(place, kind), text);
      await outputOf(program, ['import', kind, join(directory, kind), '--config', file, ...flags]);
    }
    writeFileSync(join(folder, 'agent.yaml'), readFileSync(file, 'utf8').replaceAll(directory, '/etc'));
    const { agentValues } = await importReleased<{ agentValues(path: string): unknown }>(
      'test/unit/releases/agent.ts',
    );
    writeFileSync(join(folder, 'values.json'), `${JSON.stringify(agentValues(file), null, 2)}\n`);
  } finally {
    await cluster.remove();
    rmSync(directory, { recursive: true });
  }
}
