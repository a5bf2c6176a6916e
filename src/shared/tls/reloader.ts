import { isDeepStrictEqual } from 'node:util';
import type { Timer } from '../base/time/clock.js';
import {
  describeFile,
  filesOf,
  parseSides,
  readTexts,
  type TlsSide,
  type TlsSides,
  type TlsTexts,
} from './certificates.js';
import { expiryOf, fingerprintOf } from './identity.js';
import type { CertificateState, TerminatorOptions } from './types.js';
import { ExpiryWarnings, findUnsuitable } from './warnings.js';

const RELOAD_MS = 10_000;
/** Interval between log lines about the same problem, milliseconds. */
const LOG_MS = 60_000;

/**
 * Keeps the certificates current. It reads the files periodically instead of watching them, because Kubernetes updates a Secret
 * by replacing a symbolic link. The files become active together or not at all.
 */
export class Reloader {
  readonly #options: TerminatorOptions;
  readonly #activate: (fresh: TlsSides, old: TlsSides) => void;
  readonly #expiryWarnings: ExpiryWarnings;
  #texts: TlsTexts;
  #sides: TlsSides;
  /** End of the last reload. Reloads run one after the other, so that older content never replaces newer content. */
  #last: Promise<void> = Promise.resolve();
  #logged: { readonly problem: string; readonly atMs: number } | null = null;
  #timer: Timer | null = null;
  #isClosed = false;

  /** Throws if the texts cannot be used. `activate` is called after each later change. */
  constructor(
    options: TerminatorOptions,
    texts: TlsTexts,
    activate: (fresh: TlsSides, old: TlsSides) => void,
  ) {
    this.#options = options;
    this.#activate = activate;
    this.#expiryWarnings = new ExpiryWarnings(options.log);
    this.#texts = texts;
    this.#sides = parseSides(options.files, texts);
    if (filesOf(this.#sides).length === 0) return;
    this.#logLoaded();
    this.#checkExpiries();
    this.#schedule();
  }

  get sides(): TlsSides {
    return this.#sides;
  }

  get state(): CertificateState {
    return {
      validities: filesOf(this.#sides).map((file) => {
        const first = file.certificates.find((one) => expiryOf(one) === file.expiresWall)!;
        return {
          file: describeFile(file),
          fromWall: Date.parse(first.validFrom),
          untilWall: file.expiresWall,
        };
      }),
      unsuitable: findUnsuitable(this.#sides, this.#options).map(({ text }) => text),
      reloadProblem: this.#logged?.problem ?? null,
    };
  }

  reload(): Promise<void> {
    this.#last = this.#last.then(async () => {
      try {
        await this.#load();
        this.#logged = null;
      } catch (error) {
        this.#logProblem((error as Error).message);
      }
      this.#checkExpiries();
    });
    return this.#last;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(
      RELOAD_MS,
      () => void this.reload().then(() => this.#schedule()),
    );
  }

  async #load(): Promise<void> {
    const { files, clock } = this.#options;
    const texts = await readTexts(files);
    if (isDeepStrictEqual(texts, this.#texts)) return;
    // The second read reveals an update that happened between two files of the first read.
    if (!isDeepStrictEqual(texts, await readTexts(files)))
      throw new Error('the files changed while they were read');
    if (this.#isClosed) return;
    const sides = parseSides(files, texts);
    const old = this.#sides;
    checkReplacement(old.clients, sides.clients, clock.wallMs());
    checkReplacement(old.peers, sides.peers, clock.wallMs());
    this.#texts = texts;
    this.#sides = sides;
    this.#logLoaded();
    this.#activate(sides, old);
  }

  #logLoaded(): void {
    const files = filesOf(this.#sides).map(({ setting, certificates, expiresWall }) => ({
      setting,
      fingerprint: fingerprintOf(certificates[0]),
      expires: new Date(expiresWall).toISOString(),
    }));
    this.#options.log.info('tls.loaded', { files });
    for (const { setting, text } of findUnsuitable(this.#sides, this.#options))
      this.#options.log.warn('tls.unsuitable', { setting }, text);
  }

  #logProblem(problem: string): void {
    const atMs = this.#options.clock.monotonicMs();
    if (this.#logged?.problem === problem && atMs - this.#logged.atMs < LOG_MS) return;
    this.#logged = { problem, atMs };
    this.#options.log.error('tls.reload_failed', {}, problem);
  }

  #checkExpiries(): void {
    for (const file of filesOf(this.#sides)) this.#expiryWarnings.check(file, this.#options.clock.wallMs());
  }
}

/** Throws if a certificate that is valid now would be replaced by one that is not. */
function checkReplacement(old: TlsSide | null, fresh: TlsSide | null, nowWall: number): void {
  const isValid = ({ own }: TlsSide): boolean =>
    Date.parse(own.certificates[0].validFrom) <= nowWall && nowWall < expiryOf(own.certificates[0]);
  if (old === null || fresh === null || !isValid(old) || isValid(fresh)) return;
  const { validFrom, validTo } = fresh.own.certificates[0];
  throw new Error(
    `${describeFile(fresh.own)}: the certificate is valid only from ${validFrom} to ${validTo}`,
  );
}
