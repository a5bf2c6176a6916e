import { isIP } from 'node:net';
import { InvalidArgumentError } from 'commander';
import { isName } from '../../../server/config/option.js';

/** Name of the files of the CA. */
export const CA_NAME = 'ca';
const LOOPBACK = ['localhost', '127.0.0.1'];
/** A DNS name. Verifiers accept a wildcard only as the first of at least three labels. */
const DNS_NAME = /^(\*\.(?=.+\.))?(\w[\w-]{0,62}\.)*(?!\d+$)\w[\w-]{0,62}$/;
const DNS_NAME_MAX = 253;

/** A node or client that gets a certificate. */
export interface Subject {
  readonly kind: 'node' | 'client';
  readonly name: string;
  /** Empty for a client, so that it cannot pass as a node. */
  readonly hosts: readonly string[];
}

/** Parses a value of `--node`. */
export function nodeSubject(text: string, before: readonly Subject[] = []): readonly Subject[] {
  const [name = '', list] = text.split(/=(.*)/s);
  const hosts = list?.split(',').map((host) => checkedHost(host.trim())) ?? [];
  return [...before, { kind: 'node', name: checkedName(name), hosts: [...new Set([...hosts, ...LOOPBACK])] }];
}

/** Parses a value of `--client`. */
export function clientSubject(text: string, before: readonly Subject[] = []): readonly Subject[] {
  return [...before, { kind: 'client', name: checkedName(text), hosts: [] }];
}

function checkedName(name: string): string {
  if (name.toLowerCase() === CA_NAME)
    throw new InvalidArgumentError(`The name "${CA_NAME}" is reserved for the CA.`);
  if (isName(name)) return name;
  throw new InvalidArgumentError(
    'Expected a name of up to 63 letters, digits, dots, dashes and underscores, with a letter or digit at both ends.',
  );
}

function checkedHost(text: string): string {
  const host = text.toLowerCase().replace(/^\[(.*)\]$/, '$1');
  // `URL` converts the dotted part of an IPv6 address to hexadecimal digits.
  if (isIP(host) === 6 && !host.includes('%')) return new URL(`http://[${host}]`).hostname.slice(1, -1);
  if (isIP(host) === 4 || (host.length <= DNS_NAME_MAX && DNS_NAME.test(host))) return host;
  throw new InvalidArgumentError(
    `Expected an IP address, a DNS name or a wildcard such as *.example.org, without a port, instead of ${JSON.stringify(text)}. Repeat --node for each node.`,
  );
}
