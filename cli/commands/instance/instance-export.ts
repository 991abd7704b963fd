/**
 * `skein instance export`: writes an instance to an OVA file. The XML and tar libraries are loaded only when
 * the command runs.
 */
import type { Command } from 'commander';
import type { ExportOptions } from '../../ovf/export-instance.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';

export function registerInstanceExport(parent: Command, wrap: Wrap): void {
  addExamples(parent.command('export'), 'skein instance export --ova web1.ova web1')
    .description('write an instance to an OVA file on this host; a running guest keeps running')
    .argument('<instance>')
    .requiredOption('--ova <file>', 'the file to create')
    .option('--shutdown', 'restart the guest, so that its disks are saved after a clean shutdown')
    .action(
      wrap(async (session, name: string, options: ExportOptions) =>
        (await import('../../ovf/export-instance.ts')).exportInstance(session, name, options),
      ),
    );
}
