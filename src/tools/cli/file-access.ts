import { fchmodSync, fchownSync, fstatSync, type Stats } from 'node:fs';

/** Widest mode of a replaced file with a secret: its group may read it. */
export const SECRET_MODE_MAX = 0o640;

/**
 * Gives a new file the owner, group and mode of the file that it replaces, so that a service can still read it. Bits outside
 * `modeMax` are dropped. Throws if the user may not set the owner or the group.
 */
export function inheritAccess(descriptor: number, old: Stats, modeMax: number): void {
  const { uid, gid } = fstatSync(descriptor);
  try {
    if (uid !== old.uid || gid !== old.gid) fchownSync(descriptor, old.uid, old.gid);
  } catch (cause) {
    throw new Error(
      `cannot keep the owner and group ${old.uid}:${old.gid}; run the command as that owner or as root`,
      { cause },
    );
  }
  fchmodSync(descriptor, old.mode & modeMax);
}
