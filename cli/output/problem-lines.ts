/** Formats problems briefly, for the commands that show them beside something else. */
import type { Problem } from '../../src/node/services/api/api-types.ts';

/** @param own_command The command that prints the lines, which is of no use as advice. */
export function briefProblemLines(problems: readonly Problem[], own_command = ''): readonly string[] {
  return problems.flatMap(({ severity, kind, text, next, command }) => [
    `${severity.toUpperCase()} ${kind}: ${text}`,
    ...(command === own_command ? [] : [`  ${next}${command === null ? '' : ` Try: ${command}`}`]),
  ]);
}
