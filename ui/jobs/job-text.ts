/** Jobs in plain words. Pure. */

const titles: Readonly<Record<string, string>> = {
  BALANCE_RUN: 'Rebalance',
  MAINTENANCE_RUN: 'Rolling reboot',
  INSTANCE_STARTUP: 'Start instance',
  INSTANCE_SHUTDOWN: 'Shut down instance',
  INSTANCE_FAILOVER: 'Fail over instance',
  TAGS_SET: 'Add tags',
  TAGS_DEL: 'Remove tags',
};
const verbs =
  /^(.+)_(ADD|CONNECT|CREATE|DELETE|DISCONNECT|EVACUATE|MIGRATE|MODIFY|MOVE|REBOOT|REINSTALL|REMOVE|RENAME|RESTORE|UNDRAIN|VERIFY)$/;

/** Turns `INSTANCE_CREATE(web1)` into "Create instance: web1". */
function opTitle(summary: string): string {
  const [, id = summary, subject] = /^(\w+)\((.*)\)$/.exec(summary) ?? [];
  const words = id.replace('_SET_PARAMS', '_MODIFY').replace(verbs, '$2_$1').replaceAll('_', ' ');
  const title = titles[id] ?? words.charAt(0) + words.slice(1).toLowerCase();
  return subject ? `${title}: ${subject}` : title;
}

export function jobTitle([first = '', ...others]: readonly string[]): string {
  return others.length === 0 ? opTitle(first) : `${opTitle(first)} (and ${others.length} more)`;
}

/** The API names a submitter as `KIND NAME`, and the cluster's own jobs with an empty text. */
export function submitterText(submitter: string | null): string {
  if (submitter === null) return '';
  if (submitter === '') return 'The cluster';
  const [, kind = '', name = submitter] = /^(\S+) (.+)$/.exec(submitter) ?? [];
  const note = { token: 'token', local: 'command line', file: 'users file' }[kind];
  return note ? `${name} (${note})` : name;
}

/** The opcodes that run a plan, with the name of that plan. */
export const plan_opcodes: Readonly<Record<string, string>> = {
  OP_NODE_EVACUATE: 'Drain',
  OP_NODE_UNDRAIN: 'Undrain',
  OP_BALANCE_RUN: 'Rebalance',
  OP_MAINTENANCE_RUN: 'Rolling reboot',
};
