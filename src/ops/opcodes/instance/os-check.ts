/** Whether an OS definition can be installed where an instance is, asked before anything is changed. */
import type { Params } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';

/** OS parameters as their scripts take them; null: not given. */
export function osParamTexts(given: Params): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(given).flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]])),
  );
}

/** As the last part of the arguments of `os.create`: what is sealed, later sets before earlier ones. */
export function sealedOsParams(...sets: readonly (Params | null)[]): {
  readonly secrets?: Readonly<Record<string, string>>;
} {
  const secrets = osParamTexts(Object.assign({}, ...sets) as Params);
  return Object.keys(secrets).length === 0 ? {} : { secrets };
}

/** What a node must have of `NAME+VARIANT`. */
export function neededOs(os: string, force_variant: boolean): string {
  return force_variant ? os.replace(/\+[\w.-]+$/, '') : os;
}

/** As Ganeti does it: the node tries, and fails. */
export function osRefused(node_name: string, problem: string): OpError {
  return new OpError('OpExecError', `node ${node_name}: ${problem}`);
}

/**
 * Of a reinstallation, where the OS definition has `create_untrusted`. Ganeti has no helper for that either.
 */
export function onlyAtCreation(os: string): OpError {
  return wrongInput(
    `OS ${os} is installed by a helper guest (create_untrusted), which only works for new instances; choose an OS with a create script`,
  );
}

/** @throws OpError unless the node of the instance has it, and may run it */
export async function checkOs(ctx: RunContext, facts: InstanceFacts, os: string): Promise<void> {
  const { hypervisor, disk_template, owner, node_name, name } = facts;
  const { problems, os_problem, os_untrusted } = await ctx.step('check', owner.node, 'node.check', {
    hypervisor,
    disk_template,
    os,
    memory_mib: 0,
    hvparams: {},
    nics: [],
  });
  if (os_problem) throw osRefused(node_name, os_problem);
  if (os_untrusted) throw onlyAtCreation(os);
  if (problems.length === 0) return;
  throw new OpError(
    'OpPrereqError',
    `node ${node_name} cannot install instance ${name}: ${problems.join('; ')}`,
    'environment_error',
  );
}
