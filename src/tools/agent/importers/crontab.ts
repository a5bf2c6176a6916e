/** Reads a crontab as Debian's cron does. */
import { expressionOf } from './cron-times.js';
import { type Findings, type Place, Rejection } from './types.js';

export interface CronLine {
  readonly place: Place;
  /** Expression for a schedule, or `@reboot`. */
  readonly times: string;
  readonly user: string;
  readonly command: string;
  /** Standard input: the text after the first `%`. */
  readonly input: string;
  /** The variables that the lines above have set. */
  readonly variables: Readonly<Record<string, string>>;
}

const VARIABLE = /^(?:"([^"=]*)"|'([^'=]*)'|([^\s="']+))\s*=\s*(.*)$/s;
const QUOTED = /^(?:"([^"]*)"|'([^']*)')$/;
const VARIABLE_NAME = /^(?!gearmesh_)[A-Za-z_]\w*$/;
const NO_MAIL = 'no mail is sent: the output is in the job, and "gearmesh jobs failures" lists failures';
/** Variables that a cron reads itself. Commands still get them. */
const NOTES: ReadonlyMap<string, string> = new Map([
  ...['MAILTO', 'MAILFROM', 'CONTENT_TYPE', 'CONTENT_TRANSFER_ENCODING'].map(
    (name) => [name, NO_MAIL] as const,
  ),
  ['RANDOM_DELAY', 'has no effect: the commands start without a delay'],
  [
    'CRON_TZ',
    "is the time zone of the lines below, as in cronie. Debian's cron ignores it: remove it to keep the times of that cron",
  ],
  ['TZ', 'applies to the commands, but not to their times, as in cron'],
]);

/** `user`: the owner of the crontab; undefined if each line names its user, as in /etc/crontab. */
export function readCrontab(
  file: string,
  text: string,
  user: string | undefined,
  findings: Findings,
): CronLine[] {
  let variables: Readonly<Record<string, string>> = {};
  return text.split('\n').flatMap((untrimmed, index) => {
    const line = untrimmed.trim();
    if (line === '' || line.startsWith('#')) return [];
    const place = { file, line: index + 1 };
    const note = (message: string): void => findings.note(place, message);
    const read = findings.attempt(place, () => {
      const match = VARIABLE.exec(line);
      if (match === null) return { place, variables, ...commandLineOf(line, user, note) };
      variables = { ...variables, ...variableOf(match[1] ?? match[2] ?? match[3]!, match[4]!, note) };
      return undefined;
    });
    return read ?? [];
  });
}

function variableOf(name: string, text: string, note: (text: string) => void): Record<string, string> {
  if (!VARIABLE_NAME.test(name)) throw new Rejection(`expected the name of a variable, not "${name}"`);
  const quoted = QUOTED.exec(text);
  if (quoted === null && /^["']/.test(text))
    throw new Rejection(`${name}: expected the closing quote at the end of the line`);
  // Debian's cron also removes a second pair of quotes.
  const value = (quoted?.[1] ?? quoted?.[2] ?? text).replace(/^(["'])(.*)\1$/, '$2');
  if (name === 'LOGNAME') {
    note('LOGNAME cannot be changed, as in cron');
    return {};
  }
  if (NOTES.has(name) && value !== '')
    note(`${name}${NOTES.get(name) === NO_MAIL ? ':' : ''} ${NOTES.get(name)}`);
  return { [name]: value };
}

function commandLineOf(
  line: string,
  owner: string | undefined,
  note: (text: string) => void,
): Omit<CronLine, 'place' | 'variables'> {
  if (!/^[\d*@]/.test(line)) throw new Rejection('expected NAME=VALUE, or times and a command');
  const timeFields = line.startsWith('@') ? 1 : 5;
  const [, head, rest] =
    new RegExp(`^((?:\\S+\\s+){${timeFields + (owner === undefined ? 1 : 0)}})(.*)$`, 's').exec(line) ?? [];
  if (head === undefined)
    throw new Rejection(`expected five time fields${owner === undefined ? ', a user' : ''} and a command`);
  const fields = head.trim().split(/\s+/);
  const times = expressionOf(fields.slice(0, timeFields), note);
  const { command, input } = splitAtPercent(rest!);
  if (command === '') throw new Rejection('expected a command before "%"');
  if (input !== '') note('as in cron, the text after "%" is standard input. Write "\\%" for a percent sign');
  return { times, user: owner ?? fields.at(-1)!, command, input };
}

/** In the command, a backslash escapes `%` and itself. In the input, it escapes only `%`, which otherwise ends a line. */
function splitAtPercent(text: string): { command: string; input: string } {
  const [before] = /^(?:[^\\%]|\\.?)*/s.exec(text)!;
  const input = text.slice(before.length + 1).replace(/\\?%/g, (found) => (found === '%' ? '\n' : '%'));
  return {
    command: before.replace(/\\([\\%])/g, '$1'),
    input: input === '' || input.endsWith('\n') ? input : `${input}\n`,
  };
}
