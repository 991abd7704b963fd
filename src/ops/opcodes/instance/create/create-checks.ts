import { templateOf } from '../../../../config/disk-templates.ts';
import { checkLevel } from '../../../../config/levels.ts';
import { fieldsOf, hasReason } from '../../../../errors/error-info.ts';
import { isDryRun } from '../../../engine/dry-run.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { withEarlyAddresses } from '../../../hooks/early-addresses.ts';
import { wrongInput } from '../../../params.ts';
import { replanStep } from '../../../planning/choices.ts';
import { noCapacity } from '../../../planning/no-capacity.ts';
import { toCreateDisks } from '../../../preview/intentions.ts';
import { OpError } from '../../../types.ts';
import type { FoundBackup } from '../../backup/instance-import.ts';
import { clusterOf, needNode } from '../../common/lookup.ts';
import { checkName } from '../../common/name-check.ts';
import { asOpError } from '../../common/refusals.ts';
import { placed } from '../../disk/new-disks.ts';
import { fitNewDisks } from '../../disk/whole-volumes.ts';
import { withNetworkDefault, withoutNewerParams } from '../../image/cloud-init-params.ts';
import { withImageCpu } from '../../image/image-hardware.ts';
import { checkDiskImage, checkMedia } from '../../image/image-use.ts';
import {
  cannotTake,
  checkRemarks,
  most_targets,
  noOtherNode,
  type PassedOver,
} from '../../move/target-check.ts';
import { planCommit } from '../instance-commit.ts';
import { neededOs, osRefused } from '../os-check.ts';
import { osImageIn } from '../os-image.ts';
import { exceedsHost, mayTrySettings } from '../start-check.ts';
import type { CreateParams } from './create-params.ts';
import { makePlan, type Plan } from './create-plan.ts';
import { isNewSystem } from './data-source.ts';
import { otherTemplate } from './default-template.ts';
import { unusedSettings } from './unused-settings.ts';

/**
 * The plan for a new instance, with the results of its checks. `image` is the OS image for the first disk, or
 * ''. Earlier releases recorded one for a restore too, where it must be ignored.
 */
export type CheckedPlan = Plan & {
  readonly image: string;
  readonly unused?: readonly string[];
  /** The UUID of the node that has the image files, unless that is the primary node. */
  readonly files_node?: string;
  /**
   * Whether the node checks that the files named in the hypervisor parameters exist. Plans of earlier
   * releases lack this field.
   */
  readonly checks_files?: boolean;
};

function withImageDefaults({ state }: RunContext, { data_source, machine }: CreateParams, plan: Plan): Plan {
  const { instance } = plan;
  const own = isNewSystem(data_source) ? instance.osparams : withoutNewerParams(state, instance.osparams);
  // An instance that is re-created from its backup keeps its identity, so it has no new first boot.
  const is_continued =
    instance.original_uuid !== undefined ||
    (machine?.cloud_init_id !== undefined && machine.cloud_init_id === instance.machine?.cloud_init_id);
  const osparams = is_continued ? own : withNetworkDefault(state, own);
  const hvparams = isNewSystem(data_source) ? withImageCpu(state, instance) : instance.hvparams;
  return { ...plan, instance: { ...instance, osparams, hvparams } };
}

function otherFilesNode(
  { state }: RunContext,
  ref: string | undefined,
  { instance }: Plan,
): string | undefined {
  if (ref === undefined) return undefined;
  asOpError(() => checkLevel('reading images on another node', clusterOf(state).feature_level));
  const { uuid } = needNode(state, ref);
  return uuid === instance.primary_node ? undefined : uuid;
}

/**
 * Plans the instance and has its node check the plan. If placement chose a node that cannot run the instance,
 * another node is tried.
 */
export async function planAndCheck(
  ctx: RunContext,
  asked: CreateParams,
  found: FoundBackup | null,
): Promise<{ readonly plan: CheckedPlan; readonly by_helper: boolean }> {
  let given = asked;
  const source = given.data_source;
  let passed: PassedOver = [];
  let refusal: OpError | null = null;
  for (let tries = 0; ; tries++) {
    const plan = await ctx
      .learn(tries === 0 ? 'plan' : replanStep(tries), async () => {
        const bare = await (given.commit ? planCommit(ctx, given) : makePlan(ctx, given, passed));
        const made = withImageDefaults(ctx, given, bare);
        const nics = withEarlyAddresses(ctx, made.instance.uuid, made.instance.nics);
        const image = isNewSystem(source) ? imageFor(made) : '';
        checkMedia(ctx.state, made.instance);
        checkDiskImage(ctx.state, image, made.disks[0]?.size ?? 0, made.instance.project);
        if (source.kind === 'images' && image !== '' && source.disk_images[0])
          throw wrongInput(`skein_disk_images cannot be combined with the os-image of the reservation`);
        if (source.kind === 'images' && source.disk_images.slice(made.disks.length).some(Boolean))
          throw wrongInput('skein_disk_images has more images than the instance has disks and state disks');
        if (source.kind === 'images')
          for (const [at, name] of source.disk_images.entries())
            checkDiskImage(ctx.state, name, made.disks[at]?.size ?? 0, made.instance.project);
        const files_node =
          source.kind === 'images' ? otherFilesNode(ctx, source.files_node, made) : undefined;
        const too_large = exceedsHost(ctx, made.instance, made.instance.primary_node);
        const unused = [...unusedSettings(ctx.state, given, made), ...(too_large ? [too_large] : [])];
        return {
          ...made,
          instance: { ...made.instance, nics },
          image,
          ...(files_node && { files_node }),
          checks_files: mayTrySettings(ctx.state),
          ...(unused.length > 0 && { unused }),
        };
      })
      .catch((error: unknown) => {
        throw refusal !== null && error instanceof OpError ? noOtherNode(refusal, error) : error;
      });
    if (refusal !== null) await ctx.log(`${refusal.message}; trying node ${plan.node_name}`, 'warning');
    const { instance, disks } = plan;
    ctx.foretell({ instance, disks, source: found && { node: found.node, files: found.backup.files } });
    const node = instance.primary_node;
    // As in Ganeti, a dry run returns the UUIDs of the nodes, while a real run returns their names.
    ctx.answerIfDry(disks[0]?.mirror?.nodes ?? [node]);
    if (source.kind !== 'adoption' && !given.forthcoming)
      ctx.intend(toCreateDisks(instance.name, disks, disks[0]?.mirror?.nodes ?? [node]));
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.hypervisor_warning && tries === 0) await ctx.log(plan.hypervisor_warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    await checkName(ctx, node, instance.name, given);
    try {
      const by_helper = await checkNode(ctx, plan, given);
      await foreseeStart(ctx, plan, given);
      const allocates = !given.forthcoming && source.kind !== 'adoption';
      const fitted = allocates ? await fitNewDisks(ctx, node, instance.name, disks) : disks;
      for (const warning of plan.unused ?? []) await ctx.log(warning, 'warning');
      return { plan: { ...plan, disks: fitted }, by_helper };
    } catch (error) {
      const is_default = tries === 0 && given.disk_template === null && !given.commit;
      if (is_default && fieldsOf(error, 'node-unsuitable')?.causes?.includes('storage-unavailable')) {
        given = { ...given, disk_template: await otherTemplate(ctx, plan) };
        if (given.disk_template !== null) continue;
      }
      const may_choose = given.pnode === null && !given.commit && passed.length + 1 < most_targets;
      if (!may_choose || !(error instanceof OpError) || !hasReason(error, 'node-unsuitable')) throw error;
      refusal = error;
      passed = [...passed, [node, 'cannot take it']];
    }
  }
}

/**
 * Returns the OS image to write to the first disk, or '' if there is none. As in Ganeti, `no_install` skips
 * only the scripts, not the image.
 */
function imageFor({ instance, disks }: Plan): string {
  const image = osImageIn(instance.osparams);
  if (image === '' || disks.length > 0) return image;
  throw wrongInput(`instance ${instance.name} has no disk to write the OS image to`);
}

export const runsScripts = ({ instance, disks }: Plan, given: CreateParams): boolean =>
  given.data_source.kind === 'os' && instance.os !== '' && disks.length > 0;

/**
 * Has the primary node check that it can take the instance. Returns whether the OS definition is untrusted,
 * so that its scripts must run in a temporary helper guest instead of on the host.
 */
async function checkNode(ctx: RunContext, plan: CheckedPlan, given: CreateParams): Promise<boolean> {
  const { instance, node_name, memory_mib } = plan;
  const question = {
    hypervisor: instance.hypervisor,
    disk_template: instance.disk_template,
    os: given.data_source.kind === 'os' ? neededOs(instance.os, given.force_variant) : '',
    memory_mib: given.start ? memory_mib : 0,
    hvparams: { ...plan.hvparams },
    nics: plan.nics,
    ...(templateOf(instance.disk_template).check_new && { new_disks: placed(instance.name, plan.disks) }),
  };
  const restores = ['backup', 'import'].includes(given.data_source.kind);
  const with_files = plan.checks_files && !given.forthcoming && (given.start || restores);
  const node = instance.primary_node;
  const first = await ctx.step('check', node, 'node.check', {
    ...question,
    ...(with_files && { paths_of: plan.hvparams }),
  });
  // A restore is checked again without the files, because a missing kernel or ISO must not keep a user from
  // restoring their data.
  const asks_again = with_files && !given.start && first.problems.length > 0;
  const answer = asks_again ? await ctx.step('check-without-files', node, 'node.check', question) : first;
  const { problems, os_problem, os_untrusted, free_memory_mib } = answer;
  if (os_problem) throw osRefused(node_name, os_problem);
  if (problems.length > 0) throw cannotTake(node_name, instance.name, checkRemarks(answer));
  if (asks_again)
    await ctx.log(`the instance cannot start on its node: ${first.problems.join('; ')}`, 'warning');
  // A copy of an instance keeps the variables of the original.
  const is_copy = restores || ['clone', 'remote-import'].includes(given.data_source.kind);
  if (answer.secure_boot_warning && !is_copy) await ctx.log(answer.secure_boot_warning, 'warning');
  const by_helper = os_untrusted === true && runsScripts(plan, given) && !given.forthcoming;
  if ((given.start || by_helper) && free_memory_mib < memory_mib) {
    throw noCapacity(
      `node ${node_name} has ${free_memory_mib} MiB of memory free; instance ${instance.name} needs ${memory_mib} MiB`,
      'memory',
    );
  }
  return by_helper;
}

/**
 * In a dry run, asks the hypervisor whether the guest could start, because a dry run ends before the real
 * start.
 */
async function foreseeStart(ctx: RunContext, plan: CheckedPlan, given: CreateParams): Promise<void> {
  if (!isDryRun(ctx) || !given.start || !plan.checks_files || given.forthcoming) return;
  const { osparams_private: _secret, ...instance } = plan.instance;
  const args = { instance: { ...instance, osparams: {} }, disks: plan.disks };
  const { problem } = await ctx.step('dry-start', instance.primary_node, 'takeover.dry-start', args);
  if (problem === null) return;
  const text = `node ${plan.node_name} could not start instance ${instance.name}: ${problem}`;
  throw new OpError('OpPrereqError', text, 'environment_error');
}

/** The secondary node must be able to store the replicas. */
export async function checkSecond(ctx: RunContext, { instance, disks }: Plan): Promise<void> {
  const second = disks[0]?.mirror?.nodes[1];
  if (second === undefined) return;
  const { hypervisor, disk_template } = instance;
  const what = { hypervisor, disk_template, os: '', memory_mib: 0, hvparams: {}, nics: [] };
  const { problems } = await ctx.step('check-second', second, 'node.check', what);
  if (problems.length === 0) return;
  throw new OpError(
    'OpPrereqError',
    `node ${needNode(ctx.state, second).name} cannot hold the secondary replica of instance ${instance.name}: ${problems.join('; ')}`,
    'environment_error',
  );
}
