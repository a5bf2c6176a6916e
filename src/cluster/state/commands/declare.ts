import { type ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { UnknownCommandError } from '../encoding/codec.js';
import type { Format } from '../encoding/format.js';
import type { BatchBuilder } from '../interface.js';
import type { State } from '../state.js';

interface Declaration<Read, Written> {
  /** Part of the log format. A number is never reused. */
  readonly number: number;
  /**
   * First feature level with the command, if that is above `SERVED_LEVEL`. Below it, nodes reject the call, and a replica stops as at an
   * unknown command.
   */
  readonly level?: number;
  readonly fields: Format<Read, Written>;
  /** Number of answers that `apply` gives, refusals included. */
  readonly answers: 0 | 1 | ((fields: Written) => number);
  readonly apply: (state: State, fields: Read) => void;
}

/** A command with the values of its fields, ready to be proposed. */
export interface Command {
  readonly level: number;
  /** Encoded size. */
  readonly bytes: number;
  /** Adds the command to a batch. Returns the position of its first answer. */
  readonly encode: (builder: BatchBuilder) => number;
}

/** What `apply.ts` needs of a command. `readAndApply` starts after the number. */
export interface CommandKind {
  readonly number: number;
  readonly readAndApply: (state: State, reader: ByteReader) => void;
}

/** The values from which a declared command is created. */
export type FieldsOf<Declared extends (fields: never) => unknown> = Parameters<Declared>[0];

const scratch = new ByteWriter();

/** Declares a command of the log. The result creates such commands. Export it from a file that `apply.ts` lists. */
export function declare<Read, Written>(
  declaration: Declaration<Read, Written>,
): CommandKind & ((values: Written) => Command) {
  const { number, level = 0, fields, answers, apply } = declaration;
  const create = (values: Written): Command => {
    const write = (out: ByteWriter): void => fields.write(out, values);
    const positions = typeof answers === 'number' ? answers : answers(values);
    scratch.reset();
    write(scratch);
    return { level, bytes: 1 + scratch.length, encode: (builder) => builder.add(number, positions, write) };
  };
  const readAndApply = (state: State, reader: ByteReader): void => {
    if (state.level < level) throw new UnknownCommandError('command', number);
    apply(state, fields.read(reader));
  };
  return Object.assign(create, { number, readAndApply });
}
