/** `gnt-os diagnose`: which nodes have which OS definitions. */
import type { Command } from 'commander';
import { type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';

/**
 * Formats the status of an OS definition on one node.
 * @param report the node's report on the definition: [path, valid, reason if invalid, variants, parameters,
 * API versions, trusted]
 */
function statusOn(valid: boolean, report: readonly unknown[] | undefined): string {
  if (report === undefined) return valid ? 'valid' : 'OS not found';
  const [path, , why, , , versions] = report;
  const api = Array.isArray(versions) && versions.length > 0 ? ` [API versions: ${versions.join(', ')}]` : '';
  return `${valid ? 'valid' : `invalid - ${why}`} (path: ${path})${api}`;
}

/** Prints which nodes have each OS definition. The exit status is a failure if any definition is invalid. */
async function diagnose(session: Session): Promise<ExitStatus> {
  const definitions = await session.query('os', [], false, [
    'name',
    'valid',
    'variants',
    'nodes',
    'node_status',
  ]);
  const nodes = await session.query('node', [], false, ['name', 'uuid', 'vm_capable', 'offline']);
  if (session.globals.json) session.printJson(definitions);
  const asked = nodes.filter((node) => node.vm_capable === true && node.offline !== true);
  for (const { name, valid, variants, nodes: having, node_status } of session.globals.json
    ? []
    : definitions) {
    session.print(`OS: ${name} [global status: ${valid ? 'valid' : 'invalid'}]`);
    if ((variants as readonly string[]).length > 0)
      session.print(`  Variants: [${(variants as readonly string[]).join(', ')}]`);
    for (const node of asked) {
      const found = (having as readonly unknown[]).includes(node.name);
      const report = (node_status as Record<string, unknown[][]> | null)?.[String(node.uuid)];
      session.print(`  Node: ${node.name}, status: ${statusOn(found, report?.[0])}`);
    }
    session.print('');
  }
  return definitions.every(({ valid }) => valid) ? exit_status.ok : exit_status.failure;
}

export function addOsCommands(os: Command, wrap: Wrap): void {
  os.command('diagnose')
    .description('show which nodes have which OS definitions')
    .action(wrap((session) => diagnose(session)));
}
