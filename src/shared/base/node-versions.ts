/** The supported versions of Node.js. "engines" in package.json has the same range. */
export const NODE_VERSIONS = '20 (from 20.19), 22 (from 22.12), 24 or newer';

/** `version`: for example "22.12.0". */
export function isSupportedNode(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major >= 24 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19);
}
