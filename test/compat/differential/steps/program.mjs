// Runs the programs of steps.test.ts. Arguments: the SDK and the functions.
const [sdk, ...functions] = process.argv.slice(2);
const loaded = await import(sdk);
const { NonRetryableError, Worker } = loaded.worker ?? loaded;

const print = (id, effect) => console.log(`${id} ${effect}`);
// Without this listener, the process would end.
process.on('unhandledRejection', () => print('process', 'unhandled rejection'));

function handler(job, step, ctx) {
  const note = (effect) => print(job.id, effect);
  async function run({ kind, name, a, b }) {
    switch (kind) {
      case 'act':
      case 'flaky':
      case 'refuse':
        return step.run(name, () => {
          if (kind === 'refuse') throw new NonRetryableError('refused');
          if (kind === 'flaky' && ctx.attempt === 1) throw new Error('503');
          note(`inside ${name}`);
        });
      case 'sleep':
        return step.sleep(name, 30);
      case 'note':
        return note(`outside ${name}`);
      case 'then':
        return run(a).then(() => run(b));
      case 'all':
        return Promise.all([run(a), run(b)]);
      case 'late': {
        const later = run(b);
        await run(a);
        return later;
      }
      case 'finally':
        try {
          return await run(a);
        } finally {
          note(`outside finally ${name}`);
          await run(b);
        }
      default:
        try {
          return await run(a);
        } catch (error) {
          note(`outside catch ${name}`);
          if (kind === 'wrap') throw new Error(`in ${name}: ${error.message}`);
          await run(b);
          if (kind === 'undo') throw error;
        }
    }
  }
  return run(job.json()).then(() => {});
}

const worker = new Worker({ endpoints: process.env.GEARMESH_ENDPOINT, concurrency: 4, printFailures: false });
for (const name of functions) worker.durable(name, handler);
await worker.start();
console.log('ready');
process.stdin
  .on('end', () => worker.stop().then(() => process.stdout.write('', () => process.exit())))
  .resume();
