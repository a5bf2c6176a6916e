import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import type { JobFacts } from '../launcher/job-facts.js';
import {
  type FunctionPlan,
  GUARD_DESCRIPTOR,
  type LoadResult,
  type ProgramPlan,
  type Secrets,
  type Setup,
  type StartRequest,
  type ToAgent,
  type ToLauncher,
} from '../launcher/messages.js';
import { Launched, type Readers } from './launched.js';

interface LinkEvents {
  setup: [Setup];
  reload: [];
  stop: [isUrgent: boolean];
}

/** The channel to the launcher. */
export class LauncherLink extends EventEmitter<LinkEvents> {
  readonly #runs = new Map<number, Launched>();
  readonly #requests = new Map<number, (value: unknown) => void>();
  #lastId = 0;
  /** Resolves when the latest guard has ended. Undefined for the guard of `GUARD_DESCRIPTOR`. */
  #guardEnded: Promise<void> | undefined;

  constructor() {
    super();
    process.on('message', (message: ToAgent, socket) => this.#receive(message, socket as Socket | undefined));
    process.once('disconnect', () => this.#launcherEnded());
  }

  /** A message is lost only if the launcher has ended. */
  send(message: ToLauncher): void {
    if (process.connected) process.send!(message, undefined, undefined, () => {});
  }

  start(plan: FunctionPlan, readers: Readers, job?: JobFacts): Launched {
    return this.#start(
      { name: plan.name, generation: plan.generation, job },
      readers,
      plan.keep !== undefined,
    );
  }

  startCopy({ name, generation }: ProgramPlan, copy: number, readers: Readers): Launched {
    return this.#start({ name, generation, copy }, readers, true);
  }

  /** Returns the copy of a program that has the socket with this inode. */
  async holderOf(inode: number): Promise<Launched | undefined> {
    return this.#runs.get((await this.#request({ type: 'holder', inode })) as number);
  }

  load(isUpdate: boolean): Promise<LoadResult> {
    return this.#request({ type: isUpdate ? 'update' : 'load' }) as Promise<LoadResult>;
  }

  secrets(): Promise<Secrets> {
    return this.#request({ type: 'secrets' }) as Promise<Secrets>;
  }

  /** Resolves when the present runs have ended. */
  async idle(): Promise<void> {
    await Promise.all(Array.from(this.#runs.values(), (run) => run.ended));
  }

  #start(what: Omit<StartRequest, 'type' | 'run'>, readers: Readers, isKept: boolean): Launched {
    const run = ++this.#lastId;
    const launched = new Launched(readers, isKept, (graceMs) => this.send({ type: 'end', run, graceMs }));
    this.#runs.set(run, launched);
    this.send({ type: 'start', run, ...what });
    return launched;
  }

  #request(
    message: { type: 'load' | 'update' | 'secrets' } | { type: 'holder'; inode: number },
  ): Promise<unknown> {
    const request = ++this.#lastId;
    this.send({ ...message, request });
    return new Promise((resolve) => this.#requests.set(request, resolve));
  }

  #receive(message: ToAgent, socket: Socket | undefined): void {
    switch (message.type) {
      case 'pipe':
        if (socket !== undefined) this.#runs.get(message.run)?.onPipe(message.name, socket);
        break;
      case 'piped':
        this.#runs.get(message.run)?.onPiped();
        break;
      case 'started':
        this.#runs.get(message.run)?.onStarted(message.pid);
        break;
      case 'ended':
        this.#runs.get(message.run)?.onEnded(message.end);
        this.#runs.delete(message.run);
        break;
      case 'answer':
        this.#requests.get(message.request)?.(message.value);
        this.#requests.delete(message.request);
        break;
      case 'guard':
        if (socket !== undefined) this.#guardEnded = endOf(socket);
        break;
      case 'setup':
        this.emit('setup', message);
        break;
      case 'reload':
        this.emit('reload');
        break;
      case 'stop':
        this.emit('stop', message.isUrgent);
    }
  }

  /** The runs end, and their jobs are released, only after the guard has killed their processes. */
  #launcherEnded(): void {
    this.emit('stop', true);
    void (this.#guardEnded ?? endOf(new Socket({ fd: GUARD_DESCRIPTOR, writable: false }))).then(() => {
      for (const run of this.#runs.values())
        run.onEnded({ kind: 'exited', code: null, signal: 'SIGKILL', isOutOfMemory: false });
    });
  }
}

function endOf(socket: Socket): Promise<void> {
  return new Promise((resolve) =>
    socket
      .on('error', () => {})
      .on('close', () => resolve())
      .resume(),
  );
}
