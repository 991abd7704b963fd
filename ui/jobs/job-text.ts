/** Turns the summaries and submitters of jobs into readable text. */
import { op_titles } from './op-titles.ts';

export const isUuid = (text: string): boolean => /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(text);

interface TitleFacts {
  /** The names of instances by UUID. The jobs of a user with limited rights name an instance by its UUID. */
  readonly names?: ReadonlyMap<string, string>;
  /** The object of each opcode. Many summaries lack it. */
  readonly subjects?: readonly (string | null)[];
  /**
   * Whether the job is a drain. The summary cannot tell, because a drain has the same opcode as an
   * evacuation.
   */
  readonly is_drain?: boolean;
  readonly is_dry_run?: boolean;
}

/**
 * Turns `INSTANCE_CREATE(web1)` into "Create instance: web1". A shutdown or a setting that only prepares
 * another step is not the title.
 */
export function jobTitle(
  summary: readonly string[],
  { names, subjects, is_drain, is_dry_run }: TitleFacts = {},
): string {
  const main = summary.find((op) => !/^(INSTANCE_SHUTDOWN|CLUSTER_SET_PARAMS)/.test(op)) ?? summary[0] ?? '';
  const [, id = main, in_summary] = /^(\w+)\((.*)\)$/.exec(main) ?? [];
  const action = `${is_drain ? 'Drain node' : (op_titles[id] ?? id)}${is_dry_run ? ' (dry run)' : ''}`;
  const subject = subjects?.[summary.indexOf(main)] ?? in_summary ?? '';
  const name = names?.get(subject) ?? (isUuid(subject) ? '' : subject);
  const title = name ? `${action}: ${name}` : action;
  return summary.length > 1 ? `${title} (and ${summary.length - 1} more)` : title;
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
