// Generates the messages of the Go SDK: `npm run proto:go`. With --check, fails if they are out of date. Needs Go.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const sdk = join(root, 'sdk/go');
const committed = join(sdk, 'internal/pb');

/** Go rejects two registrations of a name. With its own package, the SDK can be linked with other stubs of the same protos. */
const PACKAGE = 'gearmesh.sdk';
const PROTOS = [
  ...['common', 'fitness', 'group', 'job', 'payloads', 'queue', 'schedule', 'worker'].map(
    (name) => `gearmesh/v1/${name}`,
  ),
  'google/rpc/status',
  'google/rpc/error_details',
];
/** Messages and methods that the SDK uses. Other messages are left out, unless these need them. */
const USED = [
  ...['BadRequest', 'ErrorInfo', 'RetryInfo', 'FitnessService', 'PayloadService', 'QueueService.ListKeys'],
  'ScheduleService.ApplySchedules',
  ...['SetSharedLimit', 'DeleteSharedLimit', 'ListQueues', 'DeclareQueueDefaults'].map(
    (name) => `QueueService.${name}`,
  ),
  'Attempts',
  ...['Create', 'Close', 'Cancel', 'WindDown', 'Get'].map((verb) => `GroupService.${verb}Group`),
  'GroupService.ListGroups',
  ...[
    'SubmitStream',
    'WatchJob',
    'GetJob',
    'CancelJob',
    'ListJobs',
    'UpdateJob',
    'RetryJob',
    'DeleteJob',
    'SignalJob',
    'SendMessage',
    'SendOrStart',
  ].map((name) => `JobService.${name}`),
  ...['Work', 'SaveCheckpoint', 'ListInputs', 'RecordSteps'].map((name) => `WorkerService.${name}`),
];

function renamed(text) {
  return text
    .replace(/^package .*/m, `package ${PACKAGE};`)
    .replace(/^option go_package .*/m, 'option go_package = "gearmesh.invalid/sdk/go/internal/pb";')
    .replace(/^import "(gearmesh\/v1|google\/rpc)\//gm, 'import "gearmesh/sdk/')
    .replaceAll('google.rpc.', '');
}

/** Returns the text of each Go file in the folder, by its name. */
function filesIn(folder) {
  return Object.fromEntries(
    readdirSync(folder)
      .sort()
      .map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  );
}

function generate(work) {
  mkdirSync(join(work, 'gearmesh/sdk'), { recursive: true });
  for (const proto of PROTOS) {
    const text = readFileSync(join(root, `proto/${proto}.proto`), 'utf8');
    writeFileSync(join(work, `gearmesh/sdk/${basename(proto)}.proto`), renamed(text));
  }
  const buf = (...args) =>
    execFileSync(join(root, 'node_modules/.bin/buf'), args, { cwd: sdk, stdio: 'inherit' });
  const image = join(work, 'image.binpb');
  buf(
    'build',
    work,
    '--exclude-source-info',
    ...USED.map((name) => `--type=${PACKAGE}.${name}`),
    '-o',
    image,
  );
  // go.mod pins the version of the plugin.
  const local = ['go', 'run', 'google.golang.org/protobuf/cmd/protoc-gen-go'];
  const plugins = [{ local, out: work, opt: 'paths=import' }];
  buf('generate', image, '--template', JSON.stringify({ version: 'v2', plugins }));
  return filesIn(join(work, 'gearmesh.invalid/sdk/go/internal/pb'));
}

const work = mkdtempSync(join(tmpdir(), 'gearmesh-proto-go-'));
try {
  const generated = generate(work);
  if (!process.argv.includes('--check')) {
    rmSync(committed, { recursive: true, force: true });
    mkdirSync(committed, { recursive: true });
    for (const [name, text] of Object.entries(generated)) writeFileSync(join(committed, name), text);
  } else if (JSON.stringify(generated) !== JSON.stringify(filesIn(committed))) {
    console.error('sdk/go/internal/pb does not match the protos: run npm run proto:go');
    process.exitCode = 1;
  }
} finally {
  rmSync(work, { recursive: true, force: true });
}
