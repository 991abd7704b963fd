/** Options for the parameters that scripts of OS definitions get: open, private and secret ones, as Ganeti's. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { usageError } from './exit-status.ts';
import { type KeyValues, parseKeyValues } from './key-values.ts';

export interface OsParameterOptions {
  readonly osParameters?: string;
  readonly osParametersPrivate?: string;
  readonly osParametersSecret?: string;
}

/** @param secret whether there is an installation that such ones could be for */
export function addOsParameterOptions(command: Command, what: string, secret: boolean): Command {
  command
    .option('-O, --os-parameters <params>', `key=value,… ${what}`)
    .option(
      '--os-parameters-private <params>',
      'the same, kept where nobody can read them; @FILE: a line for each',
    );
  if (secret)
    command.option(
      '--os-parameters-secret <params>',
      'the same, for this installation alone, and kept nowhere; @FILE: a line for each',
    );
  return command;
}

/** What is wrong with it is told without the text: errors end up in logs and mails. */
function parseQuietly(text: string, option: string): KeyValues {
  try {
    return parseKeyValues(text, option);
  } catch {
    throw usageError(`${option}: a key is missing, or given twice`, `${option} key=value[,key=value…]`);
  }
}

/** Every user of a host sees what commands are called with: values may come from a file. */
function hiddenValues(text: string, option: string): KeyValues {
  if (!text.startsWith('@')) return parseQuietly(text, option);
  const path = text.slice(1);
  let lines: readonly string[];
  try {
    lines = readFileSync(path, 'utf8').split('\n');
  } catch (error) {
    throw usageError(
      `${option}: ${(error as Error).message}`,
      `${option} @FILE, a file with lines key=value`,
    );
  }
  const pairs = lines
    .filter((line) => line !== '')
    .map((line, at) => {
      const end = line.indexOf('=');
      if (end > 0) return [line.slice(0, end), line.slice(end + 1)] as const;
      throw usageError(`${option}: line ${at + 1} of ${path} has no name and value`, 'key=value');
    });
  return Object.fromEntries(pairs);
}

/** Parameters of the opcode; what was not given is left out. */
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
