// Checks deploy/Dockerfile without a container engine: runs its steps in an empty folder, and starts the node from there as the
// user of the image with a read-only root. It cannot check the base image.
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, lstatSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Client, credentials, getChannelzServiceDefinition } from '@grpc/grpc-js';
import { parseDockerfile } from './dockerfile.mjs';
import { buildStages, ImageFolder, pathsUnder } from './image-folder.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const READY_MS = 60_000;
const STOP_MS = 40_000;
/** Program that tries to write to each folder in its arguments, and prints the results as JSON. */
const WRITES = `
const { writeFileSync } = require('node:fs');
const can = (path) => { try { writeFileSync(path, ''); return true; } catch { return false; } };
console.log(JSON.stringify(process.argv.slice(1).map((folder) => can(folder + '/written'))));`;

const print = (line) => process.stdout.write(`${line}\n`);
const expect = (truth, message, detail = '') => {
  if (!truth) throw new Error(`check failed: ${message}\n${detail}`);
  print(`ok: ${message}`);
};

/** Returns free ports. They are below the ephemeral range, so that no outgoing connection takes them before they are used. */
async function freePorts(count) {
  const ports = new Set();
  while (ports.size < count) {
    const port = 10_000 + randomInt(22_000);
    const server = createServer().listen(port, '0.0.0.0');
    const free = await once(server, 'listening').then(
      () => true,
      () => false,
    );
    server.close();
    if (free) ports.add(port);
  }
  return [...ports];
}

/** Collects the output of a started program in `output`. `ended` resolves with its exit code, or the signal that ended it. */
function follow(child) {
  const program = { child, output: '' };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes) => {
      program.output += bytes;
    });
  }
  program.ended = once(child, 'close').then(([code, signal]) => code ?? signal);
  return program;
}

/** Runs a program to its end. Returns its exit code and output. */
async function finish(folder, words, environment) {
  const program = follow(folder.start(words, environment));
  return { code: await program.ended, output: program.output };
}

async function untilReady(program, port) {
  const end = Date.now() + READY_MS;
  for (;;) {
    const status = await fetch(`http://127.0.0.1:${port}/readyz`).then(
      (answer) => answer.status,
      (error) => error.cause?.code ?? String(error),
    );
    if (status === 200) return;
    if (program.child.exitCode !== null || Date.now() > end) {
      throw new Error(`the node did not become ready (last answer: ${status})`);
    }
    await sleep(100);
  }
}

function checkContents(folder, image) {
  const files = pathsUnder(folder).filter((path) => lstatSync(path).isFile());
  const names = files.map((path) => `/${relative(folder, path)}`);
  const bundle = '/opt/gearmesh/';
  const others = names.filter((name) => !name.startsWith(bundle));
  expect(others.length === 0, 'the image adds only the bundle', others.join(' '));
  for (const name of [
    'gearmesh.mjs',
    'program.mjs',
    'dashboard/app.js',
    'package.json',
    'LICENSE',
    'NOTICE',
    'THIRD-PARTY-LICENSES',
  ]) {
    expect(names.includes(bundle + name), `the image contains ${name}`);
  }
  expect(!names.some((name) => name.includes('node_modules')), 'the image contains no node_modules');
  expect(
    /^[1-9]\d*(:[1-9]\d*)?$/.test(image.user),
    `the user of the image is a number and not root: ${image.user}`,
  );
}

async function checkRunningNode(folder) {
  const { image } = folder;
  const [grpc, peer, http, gearman] = await freePorts(4);
  const environment = {
    GEARMESH_LISTEN_GRPC: `0.0.0.0:${grpc}`,
    GEARMESH_LISTEN_PEER: `127.0.0.1:${peer}`,
    GEARMESH_LISTEN_HTTP: `0.0.0.0:${http}`,
    GEARMESH_LISTEN_GEARMAN: `127.0.0.1:${gearman}`,
    GEARMESH_MEMORY_LIMIT_BYTES: '512MiB',
  };
  const refused = await finish(folder, [...image.entrypoint, ...image.cmd], environment);
  expect(
    refused.code !== 0 && refused.output.includes('--insecure'),
    'the node does not start without a certificate or --insecure',
  );

  const node = follow(folder.start([...image.entrypoint, ...image.cmd, '--insecure'], environment));
  try {
    await untilReady(node, http);
    print('ok: a single node becomes ready');
    if (process.execve === undefined)
      print(`skipped: the size of the heap, which Gearmesh cannot set with Node.js ${process.version}`);
    else
      expect(
        /"heapFlags":".*--max-semi-space-size=16"/.test(node.output),
        'the size of the heap depends on the memory limit',
      );
    if (folder.isIsolated) {
      const status = readFileSync(`/proc/${node.child.pid}/status`, 'utf8');
      const uids = /^Uid:\s+(.*)$/m.exec(status)[1].split(/\s+/);
      expect(
        uids.every((uid) => uid === image.user.split(':')[0]),
        `the entry point runs as user ${uids[0]}`,
      );
    }
    const places = ['/opt/gearmesh', ...(folder.isIsolated ? ['', '/tmp', '/usr'] : []), ...image.volumes];
    const writes = await finish(folder, ['node', '-e', WRITES, ...places], environment);
    const wanted = places.map((place) => image.volumes.includes(place));
    expect(
      writes.output.trim() === JSON.stringify(wanted),
      `only ${image.volumes} is writable (${writes.output.trim()})`,
    );
    const healthy = await finish(folder, image.healthcheck, environment);
    expect(healthy.code === 0, 'HEALTHCHECK succeeds while the node runs', healthy.output);
    const submit = ['submit', 'check', 'hello', '--background', '--endpoint', `127.0.0.1:${grpc}`];
    const submitted = await finish(folder, [...image.entrypoint, ...submit], environment);
    expect(submitted.code === 0, `the node accepts a job: ${submitted.output.trim()}`);

    // grpc-js reads the proto of channelz from a file in the bundle.
    const servers = await channelzServers(`127.0.0.1:${grpc}`);
    expect(servers > 0, 'channelz answers');

    node.child.kill('SIGTERM');
    const code = await Promise.race([
      node.ended,
      sleep(STOP_MS, `none within ${STOP_MS} ms`, { ref: false }),
    ]);
    expect(code === 0, `SIGTERM stops the node gracefully: exit code ${code}`);
    const dead = await finish(folder, image.healthcheck, environment);
    expect(dead.code !== 0, 'HEALTHCHECK fails while the node does not run');
  } catch (error) {
    error.message += `\nlog of the node:\n${node.output}`;
    throw error;
  } finally {
    // SIGKILL would end only tini. It passes this signal on, for which the node has no handler.
    node.child.kill('SIGALRM');
    await node.ended;
  }
}

/** Returns the number of gRPC servers that channelz reports for the process. */
async function channelzServers(address) {
  const { path, requestSerialize, responseDeserialize } = getChannelzServiceDefinition().GetServers;
  const client = new Client(address, credentials.createInsecure());
  try {
    const answer = await new Promise((resolve, reject) => {
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, (error, value) =>
        error === null ? resolve(value) : reject(error),
      );
    });
    return answer.server.length;
  } finally {
    client.close();
  }
}

/**
 * Deletes the folder, unless it contains a mount, whose content would be deleted too. This is a safeguard: the mounts of
 * `ImageFolder` normally exist only in the mount namespaces of the started programs.
 */
function remove(directory) {
  const mounts = '/proc/self/mountinfo';
  if (existsSync(mounts) && readFileSync(mounts, 'utf8').includes(directory)) {
    process.stderr.write(
      `check:image: ${directory} contains mounts: unmount them and delete the folder manually\n`,
    );
    process.exitCode = 1;
    return;
  }
  for (const path of pathsUnder(directory)) if (lstatSync(path).isDirectory()) chmodSync(path, 0o755);
  rmSync(directory, { recursive: true, force: true });
}

const directory = mkdtempSync(join(tmpdir(), 'gearmesh-image-'));
try {
  const stages = parseDockerfile(readFileSync(join(root, 'deploy/Dockerfile'), 'utf8'));
  const image = stages.at(-1);
  print(`using Node.js ${process.version} instead of that of ${image.base}`);
  // The Dockerfile must not install a package on this machine.
  image.steps = image.steps.filter((step) => step.name !== 'RUN');
  if (spawnSync('tini', ['--version']).error) {
    print('skipped: the init process, because tini is not installed');
    image.entrypoint = image.entrypoint.slice(image.entrypoint.indexOf('node'));
  }
  const built = buildStages(stages, root, directory, print);
  checkContents(built, image);
  const volumes = join(directory, 'volumes');
  mkdirSync(volumes);
  const folder = new ImageFolder(built, image, volumes);
  if (!folder.isIsolated)
    print('skipped: running as another user with a read-only root, which requires root');
  await checkRunningNode(folder);
  print('the image passes all checks that need no container engine');
} catch (error) {
  process.stderr.write(`check:image: ${error.message}\n`);
  process.exitCode = 1;
} finally {
  remove(directory);
}
