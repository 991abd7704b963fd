/**
 * Formats `skein storage diagnose` and `skein storage info`, which describe external storage providers, in
 * the layout of Ganeti's `gnt-storage`.
 */
import type { Session } from '../runtime/session.ts';
import type { Row } from './fields.ts';

type Pairs = readonly (readonly [name: string, description: string])[];
type NodeEntry = readonly [path: string, valid: boolean, reason: string, parameters: Pairs];

const fields = ['name', 'node_status', 'nodegroup_status', 'parameters', 'space_errors'];

const groupsOf = (row: Row) =>
  Object.entries(row.nodegroup_status as Readonly<Record<string, boolean>>).sort();

function nodeText(entry: NodeEntry | undefined): string {
  if (entry === undefined) return 'ExtStorage provider not found';
  const [path, valid, reason, parameters] = entry;
  const names = parameters.map(([name]) => name).join(', ');
  return `${valid ? 'valid' : `invalid - ${reason}`} (path: ${path}) [${names === '' ? 'no parameters' : `parameters: ${names}`}]`;
}

function diagnoseLines(row: Row): readonly string[] {
  const nodes = Object.entries(row.node_status as Readonly<Record<string, readonly NodeEntry[]>>);
  const errors = Object.entries(row.space_errors as Readonly<Record<string, string>>);
  return [
    `Provider: ${row.name}`,
    '---',
    ...nodes.map(([node, [entry]]) => `  Node: ${node}, status: ${nodeText(entry)}`),
    ...errors.map(([node, error]) => `  Node: ${node}, warning: ${error}`),
    '  --',
    ...groupsOf(row).map(([group, valid]) => `  For nodegroup: ${group} --> ${valid ? 'valid' : 'invalid'}`),
    '',
  ];
}

function infoLines(row: Row): readonly string[] {
  const groups = groupsOf(row).filter(([, valid]) => valid);
  if (groups.length === 0) return [`${row.name}:`, '  - Invalid for all nodegroups', ''];
  return [
    `${row.name}:`,
    '  - Valid for nodegroups:',
    ...groups.map(([group]) => `      ${group}`),
    '  - Supported parameters:',
    ...(row.parameters as Pairs).map(([name, description]) => `      ${name}: ${description}`),
    '',
  ];
}

export async function printDiagnosis(session: Session): Promise<void> {
  const rows = await session.query('extstorage', [], false, fields);
  if (session.globals.json) session.printJson(rows);
  else session.printLines(rows.flatMap(diagnoseLines));
}

/** Prints the providers, and resolves with the requested names that no node has. */
export async function printProviders(session: Session, names: readonly string[]): Promise<readonly string[]> {
  const all = await session.query('extstorage', [], false, fields);
  const rows = all.filter(({ name }) => names.length === 0 || names.includes(String(name)));
  if (session.globals.json) session.printJson(rows);
  else session.printLines(rows.flatMap(infoLines));
  return names.filter((wanted) => !rows.some(({ name }) => name === wanted));
}
