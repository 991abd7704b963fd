/** Filters the instance list by the text of its search field. */
import type { ListedInstance } from './instance.ts';

/** `running`, `stopped`, or `problem` for every status that needs attention. */
function statusGroup({ status }: ListedInstance): string {
  if (status === 'running') return 'running';
  return /^(ADMIN|USER)_/.test(status) ? 'stopped' : 'problem';
}

/** An instance that runs or is stopped may have a problem too, such as a missing replica. */
export const groupsOf = (row: ListedInstance): readonly string[] => [
  statusGroup(row),
  ...(row.problems?.length ? ['problem'] : []),
];

const keyed = new Map<string, (row: ListedInstance) => readonly (string | null)[]>([
  ['node', (row) => [row.pnode]],
  ['group', (row) => [row['pnode.group']]],
  ['project', (row) => [row.project]],
  ['tag', (row) => row.tags],
  ['os', (row) => [row.os, row.os?.split('+')[0] ?? null]],
  ['status', (row) => [row.status, ...groupsOf(row)]],
]);

function matcher(word: string): (row: ListedInstance) => boolean {
  const [key = '', ...rest] = word.split(':');
  const valuesOf = rest.length > 0 ? keyed.get(key) : undefined;
  const wanted = rest.join(':');
  if (valuesOf)
    return (row) => wanted === '' || valuesOf(row).some((value) => value?.toLowerCase() === wanted);
  return (row) =>
    [row.name, row.project, row.pnode, row.os, row.known_address, ...row.tags, ...(row.addresses ?? [])].some(
      (text) => text?.toLowerCase().includes(word),
    );
}

/** Every word must match. `KEY:VALUE` matches a whole value, and any other word matches a part of one. */
export function searchInstances(rows: readonly ListedInstance[], search: string): readonly ListedInstance[] {
  const matchers = search.toLowerCase().split(/\s+/).filter(Boolean).map(matcher);
  return rows.filter((row) => matchers.every((matches) => matches(row)));
}
