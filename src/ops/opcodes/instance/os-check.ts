/**
 * Checks that an OS definition can be installed on an instance's node before anything is changed, and
 * prepares the parameters for its scripts.
 */
import type { Params } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';

/** Converts OS parameters to the strings that OS scripts get. Parameters with the value null are left out. */
export function osParamTexts(given: Params): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(given).flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]])),
  );
}

/**
 * Merges the encrypted OS parameters into the `secrets` argument of `os.create`. Later sets override earlier
 * ones.
 */
export function sealedOsParams(...sets: readonly (Params | null)[]): {
  readonly secrets?: Readonly<Record<string, string>>;
} {
  const secrets = osParamTexts(Object.assign({}, ...sets) as Params);
  return Object.keys(secrets).length === 0 ? {} : { secrets };
}

/**
 * Returns the OS that a node must have for `NAME+VARIANT`. With `force_variant`, the variant does not have to
 * exist.
 */
export function neededOs(os: string, force_variant: boolean): string {
  return force_variant ? os.replace(/\+[\w.-]+$/, '') : os;
}

/** As in Ganeti, a node's problem with the OS is an execution error, not a prerequisite error. */
export function osRefused(node_name: string, problem: string): OpError {
  return new OpError('OpExecError', `node ${node_name}: ${problem}`);
}

/**
 * The error for a reinstallation with an OS definition that has `create_untrusted`. That script must run in a
 * temporary helper guest, which is used only for new instances, as in Ganeti.
 */
export function onlyAtCreation(os: string): OpError {
  return wrongInput(
    `OS ${os} is installed by a helper guest (create_untrusted), which only works for new instances; choose an OS with a create script`,
  );
}

/** @throws OpError unless the instance's node has the OS definition and may run its scripts. */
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
