// Loaded into a node before its own code (`node --import`). It delays each sync by the number of milliseconds in the file that
// CHAOS_SLOW_SYNC names. It also makes outgoing connections use the local address CHAOS_DIAL_FROM, by which a proxy identifies
// the node. The product contains no code for these faults.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

const file = process.env.CHAOS_SLOW_SYNC ?? '';
const from = process.env.CHAOS_DIAL_FROM ?? '';
const CHECK_MS = 200;

if (file !== '') {
  let delayMs = 0;
  let delayed = 0;
  const readDelay = () => {
    try {
      delayMs = Number(fs.readFileSync(file, 'utf8'));
    } catch {
      delayMs = 0;
    }
  };
  setInterval(readDelay, CHECK_MS).unref();
  const { fdatasync } = fs;
  fs.fdatasync = (fd, callback) => {
    if (!(delayMs > 0)) return fdatasync(fd, callback);
    delayed++;
    fs.writeFileSync(`${file}.count`, String(delayed));
    setTimeout(() => fdatasync(fd, callback), delayMs);
  };
}

if (from !== '') {
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (...args) {
    const options = Array.isArray(args[0]) ? args[0][0] : args[0];
    if (typeof options === 'object' && options !== null && options.path === undefined) {
      options.localAddress ??= from;
    }
    return connect.apply(this, args);
  };
}
syncBuiltinESMExports();
