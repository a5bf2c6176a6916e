/** Generates PHP code that dispatches jobs. Each job notes its runs under its name, and has a script with one step for each run. */
import { SeededRandom } from '../../simulator/random.js';

/** `calm`: nothing waits or dies. `rough`: delays, timeouts and deaths. `blocked`: timeouts in blocking calls. */
export type Kind = 'calm' | 'rough' | 'blocked';

export interface Plan {
  readonly code: string;
  /** Arguments of the worker. */
  readonly work: readonly string[];
  /** The jobs that wait before the worker starts. */
  readonly waiting: readonly string[];
}

export interface LaravelPlan extends Plan {
  readonly connection: Record<string, unknown>;
  /** The jobs whose blocking call lasts until the heartbeat kills their worker. */
  readonly outlasting: readonly string[];
}

const THROW = 'throw new DomainException()';
const KILL = 'posix_kill(getmypid(), SIGKILL)';
const DEATHS = [KILL, 'exit(3)', 'str_repeat("x", 1 << 30)'];
/** The job ends, and its worker ends too. */
const ENDINGS = ['posix_kill(getmypid(), SIGTERM)', `self::$afterwards = '${KILL}'`];
/** Laravel's alarm without the wait, so that no other run times out on a busy machine. */
const TIMEOUT = 'posix_kill(getmypid(), SIGALRM); sleep(600)';
const CALM_STEPS = [
  THROW,
  THROW,
  THROW,
  '$job->release()',
  '$job->fail()',
  '$job->fail(new LogicException())',
  '$job->delete()',
  `$job->delete(); ${THROW}`,
  `$job->fail(); ${THROW}`,
];

const quoted = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;
const list = (items: readonly string[]): string => `[${items.join(', ')}]`;

/** Seconds after which a lock expires. `retry_after` is longer, as Laravel's manual demands. */
const LOCK_S = 3;

/** `breaksBatch`: one batch throws while it is encoded. */
export function laravelPlan(seed: number, kind: Kind, breaksBatch: boolean): LaravelPlan {
  const random = new SeededRandom(seed);
  const some = <T>(low: number, high: number, make: () => T): T[] =>
    Array.from({ length: random.between(low, high) }, make);
  const isRough = kind === 'rough';
  const queue = (): string => quoted(random.pick(['high', 'low']));
  const [waiting, outlasting]: [string[], string[]] = [[], []];
  let count = 0;
  const lock = (name: string): string =>
    `(new Illuminate\\Queue\\Middleware\\WithoutOverlapping('${name}'))->expireAfter(${LOCK_S})`;

  function task(name = `job${++count}`): string {
    const child = `dispatch(new App\\Task(uniqid('${name}.'), ['${THROW}']))->onQueue(${queue()})`;
    const steps = [...CALM_STEPS, child, ...(isRough ? ['$job->release(1)', ...ENDINGS] : [])];
    const script = some(0, 3, () => random.pick(steps));
    // Each death costs `retry_after`, so a job has at most one.
    const dies = isRough && random.chance(400);
    const death = random.pick([...DEATHS, TIMEOUT, TIMEOUT, `$job->delete(); ${KILL}`]);
    if (dies) script.splice(random.below(2), 0, death);
    const settings = [
      `tries: ${random.pick(['null', 0, 1, 2, 3, 3])}`,
      `backoff: ${random.pick(isRough ? ['null', '[0]', '[1]', '[0, 1]'] : ['null', '[0]'])}`,
      `failOnTimeout: ${random.chance(250)}`,
      `maxExceptions: ${random.pick(['null', 'null', 1, 2])}`,
      `retryUntil: ${random.chance(200) ? `time() + ${random.pick([-9, 3_600, 3_600])}` : 'null'}`,
    ];
    const middleware = random.chance(dies ? 700 : 200)
      ? [lock(name) + random.pick(['', '->dontRelease()'])]
      : [];
    return `(new Task('${name}', ${list(script.map(quoted))}, ${settings.join(', ')}))->through(${list(middleware)})`;
  }

  function single(): string {
    const name = `job${++count}`;
    const delay = isRough && random.chance(200) ? 1 : 0;
    if (delay === 0) waiting.push(name);
    return `dispatch(${task(name)})->onQueue(${queue()})${delay > 0 ? `->delay(${delay})` : ''};`;
  }

  function chain(): string {
    const callback = `new LaravelObserver('chain${++count}: catch')`;
    return `Bus::chain(${list(some(2, 3, task))})->onQueue(${queue()})->catch(${callback})->dispatch();`;
  }

  /** `isBroken`: the last job cannot be encoded. */
  function batch(isBroken: boolean): string {
    const name = `batch${++count}`;
    const jobs = some(1, 3, () => (!isBroken && random.chance(200) ? list(some(2, 2, task)) : task()));
    if (isBroken) jobs.push('new Task("M\\xFCller")');
    const callbacks = ['then', 'catch', 'finally'].map(
      (one) => `->${one}(new LaravelObserver('${name}: ${one}'))`,
    );
    // The exception leaves a connection to Redis in its pipeline.
    return `try { Bus::batch(${list(jobs)})->name('${name}')->onQueue(${queue()})->allowFailures(${random.chance(500)})${callbacks.join('')}->dispatch(); }
      catch (Illuminate\\Queue\\InvalidPayloadException) { Script::note('${name}: rejected'); app('redis')->purge(); }`;
  }

  function transaction(): string {
    const jobs = some(
      1,
      2,
      () =>
        `dispatch(${task()})->onQueue(${queue()})${random.pick(['', '->afterCommit()', '->beforeCommit()'])};`,
    );
    return `DB::beginTransaction(); ${jobs.join('')} DB::${random.pick(['commit', 'rollBack'])}();`;
  }

  /** A job that dies with its lock, and has a further try. */
  function locked(): string {
    const name = `job${++count}`;
    const script = quoted(random.pick([...DEATHS, TIMEOUT]));
    return `dispatch((new Task('${name}', [${script}], tries: 2))->through([${lock(name)}->dontRelease()]));`;
  }

  function blocked(outlasts: boolean): string {
    const name = `job${++count}`;
    if (outlasts) outlasting.push(name);
    const settings = random.pick([
      'tries: 1',
      'tries: 2',
      'tries: 2, failOnTimeout: true',
      'tries: 0, maxExceptions: 1',
    ]);
    // The heartbeat kills a worker 3 s after the timeout.
    return `dispatch(new Task('${name}', ['self::block(${outlasts ? 8_000 : 3_100})'], timeout: 3, ${settings}))->onQueue('high');`;
  }

  const items =
    kind === 'blocked'
      ? [blocked(true), blocked(false)]
      : [
          ...some(10, 14, () =>
            random.pick([single, single, single, chain, transaction, () => batch(false)])(),
          ),
          batch(breaksBatch),
          ...(isRough ? [locked()] : []),
        ];
  const flags = isRough
    ? [`--backoff=${random.pick([0, 1])}`, random.pick(['--max-jobs=9', '--rest=0.01', '--memory=512'])]
    : [];
  return {
    code: items.join('\n'),
    work: ['queue:work', '--queue=high,low', '--sleep=0.2', `--tries=${random.pick([1, 2, 3])}`, ...flags],
    connection: {
      queue: 'low',
      retry_after: kind === 'blocked' ? 1 : LOCK_S + 3,
      after_commit: random.chance(300),
      block_for: isRough && random.chance(300) ? 1 : null,
    },
    waiting,
    outlasting,
  };
}

export function messengerPlan(seed: number): Plan {
  const random = new SeededRandom(seed);
  const exception = (kind: string): string =>
    `throw new Symfony\\Component\\Messenger\\Exception\\${kind}MessageHandlingException()`;
  const send = (name: string, script: readonly string[], stamps = ''): string =>
    `App\\Script::note(($name = ${name}) . ': sent');
    $GLOBALS['kernel']->getContainer()->get('transports')->get('${random.pick(['first', 'second'])}')
      ->send(new Symfony\\Component\\Messenger\\Envelope(new App\\Message($name, ${list(script.map(quoted))}), [${stamps}]));`;
  const waiting: string[] = [];
  const items = Array.from({ length: 20 }, (_, i) => {
    // The second handler of this message must not run again in a retry.
    const name = i === 0 ? 'audited' : `message${i}`;
    const steps = [THROW, THROW, THROW, exception('Recoverable'), exception('Unrecoverable')];
    const script = Array.from({ length: random.below(5) }, () => random.pick(steps));
    const last = [...ENDINGS, send(`uniqid('${name}.')`, [THROW])];
    if (random.chance(300)) script.push(random.pick(last));
    if (random.chance(200)) script.splice(random.below(2), 0, random.pick(DEATHS));
    const isDelayed = random.chance(200);
    if (!isDelayed) waiting.push(name);
    return send(quoted(name), script, isDelayed ? 'new Stamp\\DelayStamp(300)' : '');
  });
  const flag = random.pick(['--limit=15', '--failure-limit=9', '--memory-limit=512M']);
  return { code: items.join('\n'), work: ['messenger:consume', '--sleep=0.1', flag], waiting };
}
