/**
 * Name and version that a worker reports to the cluster. The version is not read from package.json, because a bundle may not
 * contain that file. A test checks that the two versions are equal.
 */
export const SDK_NAME = 'gearmesh-node';
export const SDK_VERSION = '0.9.0';
