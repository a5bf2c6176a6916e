// Runs the steps of a Dockerfile in folders, and starts programs from the resulting folder.
import { spawn, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

const asRoot = process.getuid?.() === 0;

/** Returns `path` and all paths below it. A folder comes before its content. */
export function pathsUnder(path) {
  const inside = lstatSync(path).isDirectory()
    ? readdirSync(path).flatMap((name) => pathsUnder(join(path, name)))
    : [];
  return [path, ...inside];
}

/** Builds each stage in its own folder below `into`, with the files of `context`. Returns the folder of the last stage. */
export function buildStages(stages, context, into, print) {
  const folders = new Map();
  for (const stage of stages) {
    const folder = join(into, `stage-${stage.name}`);
    mkdirSync(folder);
    folders.set(stage.name, folder);
    for (const step of stage.steps) {
      const directory = join(folder, step.workdir);
      mkdirSync(directory, { recursive: true });
      if (step.name === 'RUN') run(step, directory, print);
      if (step.name === 'COPY') copy(step, folders, folder, context);
    }
  }
  return folders.get(stages.at(-1).name);
}

function run(step, directory, print) {
  print(`RUN ${step.text}`);
  const done = spawnSync('sh', ['-ec', step.text], { cwd: directory, stdio: ['ignore', 'pipe', 'pipe'] });
  if (done.status !== 0) {
    throw new Error(`line ${step.line}: RUN ${step.text} failed\n${done.stdout}${done.stderr}`);
  }
}

function copy(step, folders, folder, context) {
  const words = step.text.split(/\s+/);
  const target = words.pop();
  const from = step.flags.from === undefined ? context : folders.get(step.flags.from);
  if (from === undefined) throw new Error(`line ${step.line}: no stage ${step.flags.from}`);
  const to = join(folder, resolve(step.workdir, target));
  for (const word of words) {
    const source = join(from, word);
    const single = words.length === 1 && !target.endsWith('/');
    const place = statSync(source).isDirectory() || single ? to : join(to, basename(source));
    mkdirSync(dirname(place), { recursive: true });
    cpSync(source, place, { recursive: true, verbatimSymlinks: true });
    if (step.flags.chown !== undefined && asRoot) {
      const [uid, gid] = step.flags.chown.split(':').map(Number);
      for (const path of pathsUnder(place)) lchownSync(path, uid, gid);
    }
  }
}

/** System folders of this machine. They stand in for the base image, which is not available without a container engine. */
const MACHINE = ['usr', 'bin', 'sbin', 'lib', 'lib32', 'lib64', 'libx32', 'etc', 'dev', 'proc'];

/** Command that starts a program with its own mounts, which other programs do not see. */
const OWN_MOUNTS = ['unshare', '--mount', '--propagation', 'private', '--'];

/**
 * Script that runs a command as the user of the image. It takes seven arguments (see its first line), followed by the command.
 * The folder `root` becomes the read-only root. `mounts` lists folders of this machine that are mounted into that root. `names`
 * lists subfolders of `volumes` that are mounted there as writable.
 */
const ENTER = `
root=$1 volumes=$2 user=$3 group=$4 directory=$5 mounts=$6 names=$7
shift 7
mount --bind "$root" "$root"
for at in $mounts; do
  mount --rbind "/$at" "$root/$at"
  case $at in dev|proc) ;; *) mount -o remount,bind,ro "$root/$at" ;; esac
done
mount -o remount,bind,ro "$root"
for at in $names; do mount --bind "$volumes/$at" "$root/$at"; done
exec chroot "$root" setpriv --reuid="$user" --regid="$group" --clear-groups --no-new-privs \\
  --inh-caps=-all --bounding-set=-all -- sh -c 'cd "$0" && exec "$@"' "$directory" "$@"
`;

/**
 * Starts programs from a folder of `buildStages` like a container engine: with the user and environment of the image, a read-only
 * root, and volumes that start with the content of the image. This isolation requires root. Without root, the programs run as the
 * current user, and the write permissions of the folder are removed instead.
 */
export class ImageFolder {
  constructor(folder, image, volumes) {
    this.folder = folder;
    this.image = image;
    this.volumes = volumes;
    /** True if programs run as the user of the image, with a read-only root. */
    this.isIsolated = asRoot;
    for (const volume of image.volumes) {
      cpSync(join(folder, volume), join(volumes, volume), { recursive: true });
      const { uid, gid, mode } = statSync(join(folder, volume));
      if (asRoot) chownSync(join(volumes, volume), uid, gid);
      chmodSync(join(volumes, volume), mode);
    }
    if (asRoot) this.mounts = this.#mountPoints();
    else for (const path of pathsUnder(folder)) if (!lstatSync(path).isSymbolicLink()) makeReadOnly(path);
  }

  /** Starts a program. `environment` is added to the environment of the image. */
  start(words, environment) {
    const bin = dirname(process.execPath);
    const paths = `${bin}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`;
    const env = { PATH: paths, ...this.image.env, ...environment };
    const stdio = ['ignore', 'pipe', 'pipe'];
    const { user, workdir, volumes } = this.image;
    if (!this.isIsolated) {
      const own = Object.fromEntries(
        Object.entries(env).map(([name, value]) => [name, this.#outside(value)]),
      );
      const [program, ...args] = words.map((word) => this.#outside(word));
      return spawn(program, args, { env: { ...own, PATH: paths }, stdio, cwd: this.#outside(workdir) });
    }
    const [uid, gid = uid] = user.split(':');
    const names = volumes.map((volume) => volume.slice(1)).join(' ');
    const settings = [this.folder, this.volumes, uid, gid, workdir, this.mounts.join(' '), names];
    const inside = ['sh', '-ec', ENTER, 'enter', ...settings, ...words];
    // Each wrapper uses exec, so the started process becomes the program itself: it gets the signals and returns the exit code.
    const [program, ...args] = [...OWN_MOUNTS, ...inside];
    return spawn(program, args, { env, stdio });
  }

  /** Converts a path inside the image to a path of this machine. Needed for programs that run without isolation. */
  #outside(word) {
    const volume = this.image.volumes.find((at) => word === at || word.startsWith(`${at}/`));
    if (volume !== undefined) return join(this.volumes, word);
    const inImage = readdirSync(this.folder).some(
      (name) => word === `/${name}` || word.startsWith(`/${name}/`),
    );
    return inImage ? join(this.folder, word) : word;
  }

  #mountPoints() {
    const node = realpathSync(join(dirname(process.execPath), '..')).slice(1);
    const wanted = MACHINE.includes(node.split('/')[0]) ? MACHINE : [...MACHINE, node];
    const mounts = [];
    for (const at of wanted) {
      const kind = lstatSync(`/${at}`, { throwIfNoEntry: false });
      if (kind === undefined) continue;
      if (kind.isSymbolicLink()) symlinkSync(readlinkSync(`/${at}`), join(this.folder, at));
      else {
        mkdirSync(join(this.folder, at), { recursive: true });
        mounts.push(at);
      }
    }
    return mounts;
  }
}

function makeReadOnly(path) {
  chmodSync(path, lstatSync(path).mode & 0o555);
}
