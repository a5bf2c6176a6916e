import { parseBytes, showBytes } from '../../shared/base/text/sizes.js';
import { parseMs, showMs } from '../../shared/base/time/durations.js';
import { type Address, parseAddress, showAddress } from '../../shared/base/wire/address.js';

/** Types of options, with their parsers. A value is text from a flag, the environment or YAML. */

export type Section =
  | 'Node'
  | 'Addresses'
  | 'TLS'
  | 'Access'
  | 'Dashboard'
  | 'Cluster'
  | 'Storage'
  | 'Peers'
  | 'Logs'
  | 'Stopping'
  | 'Jobs'
  | 'Retries'
  | 'Workers'
  | 'Gearman'
  | 'Limits';

export type OptionType = 'text' | 'switch' | 'count' | 'bytes' | 'ms' | 'choice' | 'address' | 'peers';

/** Definition of an option, for flags, environment, YAML, `--help`, validation and the docs page. */
export interface Option<T> {
  readonly type: OptionType;
  /** '' for a value without a unit. */
  readonly unit: '' | 'ms' | 'bytes' | 'permille';
  readonly default: T;
  /** Description of the valid values. In error messages it follows the word "expected". */
  readonly expected: string;
  /** Description for `--help` and the docs page. It begins with what the value is; for a switch, with what `true` does. */
  readonly help: string;
  readonly section: Section;
  /** True if the value must not appear in messages. */
  readonly secret: boolean;
  /** Placeholder for the value in `--help`; '' for a switch. */
  readonly placeholder: string;
  /** Returns undefined for an invalid value. */
  parse(text: string): T | undefined;
  /** Returns the value as a user would write it. */
  show(value: T): string;
}

export interface PeerEntry extends Address {
  readonly name: string;
}

interface Common {
  readonly section: Section;
  readonly help: string;
  readonly secret?: boolean;
}

function common<T>(type: OptionType, fallback: T, { help, section, secret = false }: Common) {
  return { type, unit: '', default: fallback, help, section, secret } as const;
}

const NAME = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/;

export function isName(text: string): boolean {
  return NAME.test(text);
}

export function text(
  fallback: string,
  o: Common & {
    readonly placeholder: string;
    readonly expected: string;
    readonly valid: (text: string) => boolean;
  },
): Option<string> {
  return {
    ...common('text', fallback, o),
    expected: o.expected,
    placeholder: o.placeholder,
    parse: (value) => (o.valid(value) ? value : undefined),
    show: (value) => value,
  };
}

/** Name of a node or a cluster. */
export function name(fallback: string, o: Common): Option<string> {
  return text(fallback, {
    ...o,
    placeholder: 'NAME',
    expected:
      'a name of 1 to 63 letters, digits, ".", "_" and "-" that begins and ends with a letter or digit',
    valid: isName,
  });
}

export function onOff(fallback: boolean, o: Common): Option<boolean> {
  const words = new Map([
    ['true', true],
    ['1', true],
    ['yes', true],
    ['on', true],
    ['false', false],
    ['0', false],
    ['no', false],
    ['off', false],
  ]);
  return {
    ...common('switch', fallback, o),
    expected: 'true or false',
    placeholder: '',
    parse: (value) => words.get(value.toLowerCase()),
    show: String,
  };
}

export function choice<const C extends string>(fallback: C, choices: readonly C[], o: Common): Option<C> {
  return {
    ...common('choice', fallback, o),
    expected: `one of ${choices.join(', ')}`,
    placeholder: choices.join('|'),
    parse: (value) => choices.find((c) => c === value),
    show: (value) => value,
  };
}

interface Range {
  readonly min: number;
  readonly max: number;
}

const WHOLE = /^\d{1,16}$/;

function parseWhole(value: string, range: Range): number | undefined {
  if (!WHOLE.test(value)) return undefined;
  return inRange(Number(value), range);
}

function inRange(value: number, range: Range): number | undefined {
  return value >= range.min && value <= range.max ? value : undefined;
}

export function count(fallback: number, o: Common & Range & { readonly unit?: 'permille' }): Option<number> {
  return {
    ...common('count', fallback, o),
    unit: o.unit ?? '',
    expected: `a whole number from ${o.min} to ${o.max}`,
    placeholder: 'N',
    parse: (value) => parseWhole(value, o),
    show: String,
  };
}

/** Accepts 0 beside the values of the option. */
export function orZero(option: Option<number>): Option<number> {
  return {
    ...option,
    expected: `0, or ${option.expected}`,
    parse: (value) => (value === '0' ? 0 : option.parse(value)),
  };
}

export function bytes(fallback: number, o: Common & Range): Option<number> {
  return {
    ...common('bytes', fallback, o),
    unit: 'bytes',
    expected: `a size from ${showBytes(o.min)} to ${showBytes(o.max)}: a number of bytes, or a number with KiB, MiB or GiB`,
    placeholder: 'BYTES',
    parse(value) {
      const size = parseBytes(value);
      return size === undefined ? undefined : inRange(size, o);
    },
    show: showBytes,
  };
}

export function ms(fallback: number, o: Common & Range): Option<number> {
  return {
    ...common('ms', fallback, o),
    unit: 'ms',
    expected: `a duration from ${showMs(o.min)} to ${showMs(o.max)}: a number of milliseconds, or a number with ms, s, m, h or d`,
    placeholder: 'MS',
    parse(value) {
      const duration = parseMs(value);
      return duration === undefined ? undefined : inRange(duration, o);
    },
    show: showMs,
  };
}

const ADDRESS_EXPECTED = 'host:port with a port from 1 to 65535 (IPv6 in brackets)';

/** Address to listen on or to advertise. */
export function address(fallback: string, o: Common): Option<Address> {
  const value = parseAddress(fallback);
  if (value === undefined) throw new TypeError(`${fallback} is not an address`);
  return {
    ...common('address', value, o),
    expected: ADDRESS_EXPECTED,
    placeholder: 'HOST:PORT',
    parse: parseAddress,
    show: showAddress,
  };
}

/** Address that may be left empty. The value of an empty address is null. */
export function optionalAddress(o: Common, fallback = ''): Option<Address | null> {
  const value = fallback === '' ? null : parseAddress(fallback);
  if (value === undefined) throw new TypeError(`${fallback} is not an address`);
  return {
    ...common('address', value, o),
    expected: `${ADDRESS_EXPECTED}, or an empty value`,
    placeholder: 'HOST:PORT',
    parse: (value) => (value === '' ? null : parseAddress(value)),
    show: (value) => (value === null ? '' : showAddress(value)),
  };
}

/** Names and addresses of the nodes of a cluster: `n1=host:port,n2=host:port`. */
export function peers(o: Common): Option<readonly PeerEntry[]> {
  return {
    ...common('peers', [], o),
    expected: 'a list like n1=10.0.0.1:7731,n2=10.0.0.2:7731 in which no name or address appears twice',
    placeholder: 'NAME=HOST:PORT,…',
    parse: parsePeers,
    show: (list) => list.map((p) => `${p.name}=${showAddress(p)}`).join(','),
  };
}

function parsePeers(value: string): readonly PeerEntry[] | undefined {
  if (value === '') return [];
  const list: PeerEntry[] = [];
  for (const item of value.split(',')) {
    const at = item.indexOf('=');
    const peerName = item.slice(0, at).trim();
    const found = parseAddress(item.slice(at + 1).trim());
    if (at < 1 || !isName(peerName) || found === undefined) return undefined;
    list.push({ name: peerName, ...found });
  }
  const names = new Set(list.map((p) => p.name));
  const addresses = new Set(list.map(showAddress));
  return names.size === list.length && addresses.size === list.length ? list : undefined;
}
