import { outputOf, tool } from './tools.js';

export interface Identity {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

export interface Account extends Identity {
  readonly name: string;
  readonly home: string;
  readonly shell: string;
}

export const OWN_UID = process.getuid?.() ?? -1;
export const IS_ROOT = OWN_UID === 0;

const CACHE_MS = 60_000;
/** Exit code of getent for a key that the database does not contain. */
const NOT_FOUND = 2;
const cache = new Map<string, { readonly until: number; readonly account: Promise<Account> }>();

/** Looks up a user by name or number, in all sources of the host (NSS). Rejects for an unknown user. */
export function accountOf(user: string): Promise<Account> {
  const known = cache.get(user);
  if (known !== undefined && known.until > performance.now()) return known.account;
  const account = lookUp(user);
  cache.set(user, { until: performance.now() + CACHE_MS, account });
  account.catch(() => cache.delete(user));
  return account;
}

export function forgetAccounts(): void {
  cache.clear();
}

async function lookUp(user: string): Promise<Account> {
  const entry = await entryOf('passwd', user);
  if (entry === null) {
    if (user !== String(OWN_UID)) throw new Error(`the user "${user}" does not exist on this host`);
    // A container may run under a number that has no entry.
    return { name: user, uid: OWN_UID, gid: process.getgid!(), groups: [], home: '/', shell: '/bin/sh' };
  }
  const [name = '', , uid, gid, , home, shell] = entry;
  const groups = String(await outputOf([tool('id'), '-G', '--', name]));
  return {
    name,
    uid: idOf(uid),
    gid: idOf(gid),
    groups: groups.trim().split(' ').map(idOf),
    home: home || '/',
    shell: shell || '/bin/sh',
  };
}

export async function groupIdOf(group: string): Promise<number> {
  const entry = await entryOf('group', group);
  if (entry === null) throw new Error(`the group "${group}" does not exist on this host`);
  return idOf(entry[2]);
}

/** `Number` alone would read an empty field as root. */
function idOf(field = ''): number {
  if (!/^\d+$/.test(field)) throw new Error(`the user database returned the invalid id "${field}"`);
  return Number(field);
}

async function entryOf(database: 'passwd' | 'group', key: string): Promise<string[] | null> {
  try {
    return String(await outputOf([tool('getent'), '--', database, key]))
      .trim()
      .split(':');
  } catch (error) {
    if ((error as { code?: unknown }).code === NOT_FOUND) return null;
    throw error;
  }
}

/** Returns the start of a command line that runs the rest as a user. The process gets SIGKILL when its parent ends. */
export function asUser({ uid, gid, groups }: Identity, allowsNewPrivileges = false): string[] {
  const words = [tool('setpriv')];
  if (IS_ROOT)
    words.push(`--reuid=${uid}`, `--regid=${gid}`, `--groups=${[...new Set([gid, ...groups])].join()}`);
  if (!allowsNewPrivileges) words.push('--no-new-privs');
  // With an empty bounding set, neither root nor a program such as sudo would have any capability.
  if (IS_ROOT && uid !== 0 && !allowsNewPrivileges) words.push('--bounding-set=-all');
  return [...words, '--inh-caps=-all', '--pdeathsig=KILL', '--'];
}
