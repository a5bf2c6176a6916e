// Replaces "gearmesh server" in tests of process handling: serves /readyz, and stops on SIGTERM and when its parent ends. With
// --fail it exits immediately.
import { createServer } from 'node:http';

const flag = (name) => process.argv[process.argv.indexOf(name) + 1];
console.log(`arguments: ${process.argv.slice(2).join(' ')}`);
console.log(`defaults: ${process.env.GEARMESH_HEARTBEAT_MS} ${process.env.GEARMESH_GROW_SEGMENTS}`);
if (process.argv.includes('--unknown')) process.exit(2);
if (process.argv.includes('--fail')) {
  console.log('cannot go on');
  process.exit(7);
}
if (process.env.GEARMESH_STOP_WITH_PARENT === 'true') process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => process.exit(0));
const [host, port] = flag('--listen-http').split(':');
createServer((_, response) => response.end('ok')).listen(Number(port), host);
