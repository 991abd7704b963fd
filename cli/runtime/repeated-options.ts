import type { Command } from 'commander';
import type { Terminal } from './terminal.ts';

/**
 * Warns if an option is given twice with different values. Commander keeps only the last value, unless the
 * option has a function that collects them. Scripts may rely on that, so it is not an error. The values are
 * not shown, because they may be secrets.
 */
export function warnOfRepeatedOptions(command: Command, terminal: Terminal): void {
  for (const option of command.options) {
    if (!option.required || option.variadic || option.parseArg !== undefined) continue;
    const values = new Set<string>();
    command.on(`option:${option.name()}`, (value: string) => {
      if (values.has(value) || values.add(value).size !== 2) return;
      const name = option.long ?? option.short;
      terminal.err(`WARNING: ${name} is given more than once, and only its last value is used\n`);
    });
  }
}
