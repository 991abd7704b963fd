/** `skein instance list-parameters`: the parameters that `-H` accepts. It needs no cluster. */
import type { Command } from 'commander';
import type { HypervisorParameter } from '../../../src/config/hypervisors/parameter.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

/**
 * Describes one parameter in three lines. A table would not work, because the lists of values are too long
 * for a column.
 */
function describe(name: string, parameter: HypervisorParameter): string {
  const value = parameter.default === '' ? '""' : (parameter.default ?? 'not set');
  return `${name} (default: ${value})\n    ${parameter.help}\n    Values: ${parameter.syntax}\n`;
}

async function listParameters(session: Session, hypervisor: string): Promise<void> {
  const { hypervisor_names, hypervisorTraits } = await import('../../../src/config/hypervisors/index.ts');
  const traits = hypervisorTraits(hypervisor);
  if (traits === undefined) {
    const message = `unknown hypervisor "${hypervisor}": expected one of ${hypervisor_names.join(', ')}`;
    throw usageError(message, 'skein instance list-parameters');
  }
  const sorted = Object.entries(traits.params).sort(([a], [b]) => (a < b ? -1 : 1));
  if (session.globals.json) {
    session.printJson(
      sorted.map(([name, { type, choices = null, expected, default: value, help }]) => ({
        name,
        type,
        choices,
        expected,
        default: value,
        help,
      })),
    );
  } else session.terminal.out(sorted.map(([name, parameter]) => describe(name, parameter)).join(''));
}

export function registerListParameters(parent: Command, wrap: Wrap): void {
  addExamples(parent.command('list-parameters'), 'skein instance list-parameters kvm')
    .description('list the hypervisor parameters that -H accepts, with their built-in defaults')
    .argument('[hypervisor]', 'name of the hypervisor', 'kvm')
    .action(wrap(listParameters));
}
