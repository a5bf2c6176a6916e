import { PERMISSIONS, type Permission } from '../../../src/cluster/node/contract/permissions.js';
import type { AgentKey } from './agent.js';
import type { HttpApi } from './http-api.js';
import type { ArgumentKind, CommandSurface, SettingSurface, Surface } from './surface.js';

type Table<T> = Readonly<Record<string, T>>;

/** Returns a line for each part of a released surface that is missing or different in `today`, except defaults. */
export function broken(released: Surface, today: Surface): string[] {
  return [
    ...each('setting', released.settings, today.settings, brokenSetting),
    ...each('command', released.commands, today.commands, brokenCommand),
    ...each('exit code', released.exitCodes, today.exitCodes, changed),
    ...each('reason', released.reasons, today.reasons, (was, is) =>
      (['grpc', 'retryable', 'exit'] as const).flatMap((key) => changed(was[key], is[key], key)),
    ),
    ...each('metric', released.metrics, today.metrics, (was, is) => [
      ...changed(was.type, is.type),
      ...missing('label', was.labels, is.labels),
      ...each('label', was.values ?? {}, is.values ?? {}, (before, now) => missing('value', before, now)),
    ]),
    ...each('output of', released.json, today.json, (was, is) => each('field', was, is, changedTypes)),
    ...missing('environment variable', released.environment, today.environment),
    ...missing('environment variable of gearmesh work', released.workEnvironment, today.workEnvironment),
    ...missing('HTTP path', released.http, today.http),
    ...brokenHttpApi(released.httpApi, today.httpApi),
    ...brokenAgentFile(released.agentFile, today.agentFile),
  ];
}

/** Returns today's defaults that differ from the release. The key is the name of a setting, or a command with its flag. */
export function changedDefaults(released: Surface, today: Surface): Table<string | undefined> {
  const found: Record<string, string | undefined> = {};
  const compare = (name: string, was: string | undefined, is: string | undefined): void => {
    if (was !== is) found[name] = is;
  };
  for (const [key, setting] of Object.entries(released.settings)) {
    const now = today.settings[key];
    if (now !== undefined) compare(key, setting.default, now.default);
  }
  for (const [name, command] of Object.entries(released.commands)) {
    for (const [flag, option] of Object.entries(command.options)) {
      const now = today.commands[name]?.options[flag];
      if (now !== undefined) compare(`${name} ${flag}`, option.default, now.default);
    }
  }
  return found;
}

/** Compares entries by name. A missing entry is a difference. */
function each<T>(
  what: string,
  released: Table<T>,
  today: Table<T>,
  compare: (was: T, is: T) => readonly string[],
): string[] {
  return Object.entries(released).flatMap(([name, was]) => {
    const is = today[name];
    if (is === undefined) return [`${what} ${name}: missing`];
    return compare(was, is).map((difference) => `${what} ${name}: ${difference}`);
  });
}

function missing(what: string, released: readonly string[], today: readonly string[]): string[] {
  return released.filter((one) => !today.includes(one)).map((one) => `${what} ${one}: missing`);
}

function changed(was: unknown, is: unknown, what = ''): string[] {
  return was === is ? [] : [`${what === '' ? '' : `${what} `}was ${was}, is ${is}`];
}

function narrowed(was: { min?: number; max?: number }, is: { min?: number; max?: number }): string[] {
  return [
    ...((is.min ?? 0) > (was.min ?? 0) ? changed(was.min, is.min, 'min') : []),
    ...((is.max ?? 0) < (was.max ?? 0) ? changed(was.max, is.max, 'max') : []),
  ];
}

function rolesOf(permission: string): readonly string[] {
  return permission in PERMISSIONS ? PERMISSIONS[permission as Permission].roles : [permission];
}

function brokenHttpApi(released: HttpApi, today: HttpApi): string[] {
  return [
    ...each('route', released.routes, today.routes, (was, is) => [
      ...missing('role', rolesOf(was.permission), rolesOf(is.permission)),
      ...missing('option', was.options, is.options),
      ...(was.takesBody && !is.takesBody ? ['takes no body now'] : []),
    ]),
    ...each('response', released.responses, today.responses, (was, is) => [
      ...missing('header', was.headers, is.headers),
      ...each('field', was.json, is.json, changedTypes),
    ]),
    ...each('HTTP status of', released.statuses, today.statuses, changed),
  ];
}

function brokenAgentFile(released: Table<AgentKey>, today: Table<AgentKey>): string[] {
  // A new section may have required keys, because no released file contains the section.
  const isInReleasedSection = (path: string): boolean =>
    !path.includes('.') || path.replace(/\.[^.]*$/, '') in released;
  const required = Object.keys(today).filter(
    (path) => today[path]!.required && !released[path]?.required && isInReleasedSection(path),
  );
  return [
    ...each('agent key', released, today, (was, is) => [
      ...missing('type', was.types, is.types),
      ...narrowed(was, is),
    ]),
    ...required.map((path) => `agent key ${path}: is required now`),
  ];
}

function brokenSetting(was: SettingSurface, is: SettingSurface): string[] {
  return [
    ...(['flag', 'environment', 'type', 'replicated'] as const).flatMap((key) =>
      changed(was[key], is[key], key),
    ),
    ...narrowed(was, is),
    ...missing('choice', was.choices ?? [], is.choices ?? []),
  ];
}

function brokenCommand(was: CommandSurface, is: CommandSurface): string[] {
  const added = Object.entries(is.options).filter(([flag]) => !(flag in was.options));
  return [
    ...brokenArguments(was.arguments, is.arguments),
    ...each('option', was.options, is.options, (before, now) => [
      ...changed(before.value, now.value, 'value'),
      ...(before.short === undefined ? [] : changed(before.short, now.short, 'short form')),
      ...(now.mandatory && !before.mandatory ? ['is mandatory now'] : []),
    ]),
    ...added.filter(([, { mandatory }]) => mandatory).map(([flag]) => `option ${flag}: new and mandatory`),
  ];
}

/** Accepted command lines must stay valid: an argument may become optional, and optional arguments may be added. */
function brokenArguments(was: readonly ArgumentKind[], is: readonly ArgumentKind[]): string[] {
  const fits =
    is.length >= was.length &&
    is.every((now, at) => {
      const before = was[at] ?? 'optional';
      return now === before || now === before.replace('required', 'optional');
    });
  return fits ? [] : changed(`[${was.join('] [')}]`, `[${is.join('] [')}]`, 'arguments');
}

/** A field may lose types, but not gain any. A field that was always null or absent may get any type. */
function changedTypes(was: string, is: string): string[] {
  const before = was.split('|');
  if (before.every((type) => type === 'null' || type === 'absent')) return [];
  return is.split('|').every((type) => before.includes(type)) ? [] : changed(was, is);
}
