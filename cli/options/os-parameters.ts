/**
 * The options for the parameters that are passed to the scripts of OS definitions. As in Ganeti, there are
 * public, private and secret parameters.
 */
import type { Command } from 'commander';
import { filledLines } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { usageError } from '../runtime/exit-status.ts';
import { type KeyValues, parseKeyValues } from './key-values.ts';

export interface OsParameterOptions {
  readonly osParameters?: string;
  readonly osParametersPrivate?: string;
  readonly osParametersSecret?: string;
}

/**
 * Adds the options for OS parameters to a command.
 * @param secret whether the command installs an OS, which is the only use of secret parameters
 */
export function addOsParameterOptions(command: Command, secret: boolean): Command {
  command
    .option('-O, --os-parameters <params>', 'parameters for the scripts of the OS definition: key=value,…')
    .option(
      '--os-parameters-private <params>',
      'like -O, but the values are never shown; @FILE reads key=value lines from a file',
    );
  if (secret)
    command.option(
      '--os-parameters-secret <params>',
      'like -O, but used only for this installation and not stored; @FILE reads key=value lines from a file',
    );
  return command;
}

/**
 * Like `parseKeyValues`, but its error does not quote the text. The text may be secret, and errors end up in
 * logs and mails.
 */
function parseQuietly(text: string, option: string): KeyValues {
  try {
    return parseKeyValues(text, option);
  } catch {
    throw usageError(`${option}: a key is missing, or given twice`, `${option} key=value[,key=value…]`);
  }
}

/**
 * Parses private or secret parameters. They can be read from `@FILE`, because every user of a host can see a
 * command's arguments.
 */
function hiddenValues(text: string, option: string): KeyValues {
  if (!text.startsWith('@')) return parseQuietly(text, option);
  const path = text.slice(1);
  let content: string;
  try {
    content = readTextFileSync(path, input_limits.small_file);
  } catch (error) {
    throw usageError(
      `${option}: ${path}: ${(error as Error).message}`,
      `${option} @FILE, a file with lines key=value`,
    );
  }
  const pairs = new Map<string, string>();
  for (const { number, line } of filledLines(content)) {
    const where = `${option}: line ${number} of ${path}`;
    const end = line.indexOf('=');
    const key = line.slice(0, Math.max(end, 0)).trimStart();
    const value = line.slice(end + 1);
    if (key === '') throw usageError(`${where} is not of the form key=value`, '');
    if (pairs.has(key)) throw usageError(`${where} repeats an earlier name`, 'one line for each name');
    // Refuse a trailing space. Keeping it and dropping it could each install a password other than the
    // intended one.
    if (value !== value.trimEnd())
      throw usageError(
        `${where} ends with a space, which may or may not be part of the value`,
        `remove the space; if it is part of the value: ${option} 'key=value '`,
      );
    pairs.set(key, value);
  }
  return Object.fromEntries(pairs);
}

/** Returns the opcode's OS parameters. Options that were not given are left out. */
export function osParametersOf({
  osParameters,
  osParametersPrivate,
  osParametersSecret,
}: OsParameterOptions): {
  readonly osparams?: KeyValues;
  readonly osparams_private?: KeyValues;
  readonly osparams_secret?: KeyValues;
} {
  return {
    ...(osParameters !== undefined && { osparams: parseKeyValues(osParameters, '-O') }),
    ...(osParametersPrivate !== undefined && {
      osparams_private: hiddenValues(osParametersPrivate, '--os-parameters-private'),
    }),
    ...(osParametersSecret !== undefined && {
      osparams_secret: hiddenValues(osParametersSecret, '--os-parameters-secret'),
    }),
  };
}
