import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { leaderTimeUs, modules, type Profile } from './modules.js';

const HELP = `Shows how the CPU time of a job is divided among the modules (the folders of src). Only main threads are measured.
The columns show the sum of all nodes, the leader, and the mean of the followers.

    npm run bench -- --only W2 --peers none --profile DIR
    npm run bench:budget -- DIR             shares in percent
    npm run bench:budget -- DIR --us 40     shares in microseconds, if a job costs 40 microseconds in total

Times are wall clock times while a main thread was busy. So a call that wakes another thread (a write, a sync) includes the
time for which the other thread uses the core of the main thread. The start of the nodes and the emptying of queues between
loads are left out. Time inside Node.js and the operating system counts for the module that made the call.
`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { help: { type: 'boolean' }, us: { type: 'string' } },
});
const [folder] = positionals;
if (values.help === true) process.stdout.write(HELP);
else if (folder === undefined || !(Number(values.us ?? 1) > 0)) {
  process.stderr.write(HELP);
  process.exitCode = 2;
} else {
  const profiles = readdirSync(folder)
    .filter((one) => one.endsWith('.cpuprofile'))
    .map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as Profile)
    .map((profile) => ({ leaderUs: leaderTimeUs(profile), sums: modules(profile) }))
    .sort((a, b) => b.leaderUs - a.leaderUs);
  const all = profiles.flatMap(({ sums }) => [...sums.values()]).reduce((sum, us) => sum + us, 0);
  const unit = values.us === undefined ? 100 / all : Number(values.us) / all;
  const spent = (from: typeof profiles, module: string): number =>
    from.reduce((sum, { sums }) => sum + (sums.get(module) ?? 0), 0) * unit;
  const lines = [...new Set(profiles.flatMap(({ sums }) => [...sums.keys()]))].map((module) => {
    const perFollower = spent(profiles.slice(1), module) / Math.max(1, profiles.length - 1);
    return { module, figures: [spent(profiles, module), spent(profiles.slice(0, 1), module), perFollower] };
  });
  const total = (at: number): number => lines.reduce((sum, { figures }) => sum + figures[at]!, 0);
  lines.sort((a, b) => b.figures[0]! - a.figures[0]!);
  lines.push({ module: 'total', figures: [0, 1, 2].map(total) });
  const name = values.us === undefined ? '%' : 'µs';
  process.stdout.write(
    `${['all', 'leader', 'follower'].map((one) => `${one} ${name}`.padStart(10)).join('')}\n`,
  );
  for (const { module, figures } of lines) {
    // Modules with less than 0.1 % of the time are left out.
    if (figures[0]! * 1_000 < total(0)) continue;
    process.stdout.write(`${figures.map((figure) => figure.toFixed(2).padStart(10)).join('')}  ${module}\n`);
  }
}
