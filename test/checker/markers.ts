/** Texts that identify a field of a job in the bytes of any file. */

export function marker(job: number, field: string): string {
  return `<<${job}.${field}>>`;
}

/** Returns each marker in the bytes with the number of its job. */
export function markersIn(bytes: Buffer): Map<string, number> {
  const found = new Map<string, number>();
  for (let at = bytes.indexOf('<<'); at >= 0; at = bytes.indexOf('<<', at + 1)) {
    const match = /^<<(\d+)\.[a-z]+>>/.exec(bytes.toString('latin1', at, at + 40));
    if (match !== null) found.set(match[0], Number(match[1]));
  }
  return found;
}
