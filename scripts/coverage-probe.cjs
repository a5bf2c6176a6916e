// Preloaded into each process of `npm run coverage`. Appends the parts of Gearmesh that have run to a file of the process, one line of
// JSON at a time. NODE_V8_COVERAGE would write megabytes for each process, and nothing for a killed one.
const { ChildProcess } = require('node:child_process');
const { appendFileSync, statSync } = require('node:fs');
const { Session } = require('node:inspector');
const { join } = require('node:path');
const { isMainThread } = require('node:worker_threads');

const MEASURED = /\/dist\/src\/.*\.js$|\/program\.mjs$/;
/** Asks a process to write. Programs without this probe ignore the signal. */
const ASK = 'SIGURG';
/** Longest wait for a process that was asked. A paused or busy one does not respond. */
const ANSWER_MS = 2000;
/** A process that is killed by another program than Node.js loses at most this time. */
const PERIOD_MS = 5000;

const fileOf = (pid, ending) => join(process.env.COVERAGE_FOLDER, `${pid}.${ending}`);
/** This file gets a byte after each complete write. */
const writesOf = (pid) => statSync(fileOf(pid, 'writes'), { throwIfNoEntry: false })?.size;

const session = new Session();
/** The functions that V8 has reported for each script, as ranges that have not run. Later reports omit idle functions. */
const functionsOf = new Map();

/** Returns the start and end of each part that has run, in one flat list. An inner range overrides the outer one. */
function reached(ranges) {
  // The sort is stable, so of two equal ranges the later one counts.
  ranges.sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset);
  const bounds = [];
  const open = [];
  let at = 0;
  const advance = (to) => {
    if (open.at(-1)?.count > 0 && to > at) {
      if (bounds.at(-1) === at) bounds[bounds.length - 1] = to;
      else bounds.push(at, to);
    }
    at = Math.max(at, to);
  };
  for (const range of [...ranges, { startOffset: Infinity }]) {
    for (; open.length > 0 && open.at(-1).endOffset <= range.startOffset; open.pop())
      advance(open.at(-1).endOffset);
    advance(range.startOffset);
    open.push(range);
  }
  return bounds;
}

function recordOf({ scriptId, url, functions }) {
  const known = functionsOf.get(scriptId) ?? new Map();
  functionsOf.set(scriptId, known);
  for (const { ranges } of functions)
    known.set(`${ranges[0].startOffset} ${ranges[0].endOffset}`, { ...ranges[0], count: 0 });
  // The first function that V8 reports is the script itself.
  const [{ endOffset: length }] = known.values();
  return { url, length, bounds: reached([...known.values(), ...functions.flatMap(({ ranges }) => ranges)]) };
}

function write() {
  // A session within the process calls back at once.
  session.post('Profiler.takePreciseCoverage', (error, taken) => {
    const scripts = error ? [] : taken.result.filter(({ url }) => MEASURED.test(url));
    try {
      appendFileSync(fileOf(process.pid, 'jsonl'), `\n${JSON.stringify(scripts.map(recordOf))}`);
      appendFileSync(fileOf(process.pid, 'writes'), '.');
    } catch {
      // Tests take rights, space and descriptors from processes. Those must go on, and their lines then count as not reached.
    }
  });
}

/** Lets a process with this probe write before a signal that may end it. */
function beforeSignal(pid, signal, kill) {
  if (![undefined, 'SIGKILL', 'SIGTERM', 9, 15].includes(signal)) return;
  if (pid === process.pid) return write();
  const writes = writesOf(pid);
  if (writes === undefined) return;
  try {
    kill(pid, ASK);
  } catch {
    // The signal that follows reports the same error.
    return;
  }
  const nothing = new Int32Array(new SharedArrayBuffer(4));
  for (let waited = 0; waited < ANSWER_MS && writesOf(pid) === writes; waited += 5)
    Atomics.wait(nothing, 0, 0, 5);
}

if (isMainThread && process.env.COVERAGE_FOLDER !== undefined) {
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  process.on(ASK, write).on('exit', write);
  setInterval(write, PERIOD_MS).unref();
  write();

  const kill = process.kill.bind(process);
  process.kill = (pid, signal) => {
    // Of a group, only the leader is asked.
    beforeSignal(Math.abs(pid), signal, kill);
    return kill(pid, signal);
  };
  const killChild = ChildProcess.prototype.kill;
  ChildProcess.prototype.kill = function (signal) {
    if (this.exitCode === null && this.signalCode === null) beforeSignal(this.pid, signal, kill);
    return killChild.call(this, signal);
  };

  // Cached bytecode has no counters.
  process.env.NODE_DISABLE_COMPILE_CACHE = '1';
}
