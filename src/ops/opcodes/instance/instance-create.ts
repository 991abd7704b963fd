/**
 * Creates an instance: checks everything first, enters it into the configuration (down), makes its disks, installs its
 * OS, starts it. Whatever fails, all of it is undone: no disk, guest or name is left behind. A forthcoming one is
 * only entered; instance-commit.ts plans the rest.
 */

import { hasDisks, isReplicated, template_names } from '../../../config/disk-templates.ts';
import { hypervisor_names } from '../../../config/hypervisors/index.ts';
import type { Disk, Instance, Params } from '../../../config/model.ts';
import { fillBeParams, fillHvParams, fillNicParams } from '../../../config/params.ts';
import { checkInstanceName, checkTag } from '../../../config/validate.ts';
import type { NicLink } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { backupEnv, instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { withEarlyAddresses } from '../../hooks/early-addresses.ts';
import {
  flag,
  integer,
  listOf,
  name,
  nullable,
  oneOf,
  optional,
  params,
  parser,
  text,
  wrongInput,
} from '../../params.ts';
import { replanStep } from '../../planning/choices.ts';
import { candidateLocks, checkOpportunistic, nodesNotHeld } from '../../planning/opportunistic.ts';
import { built_in_allocator, pickNamed, pickNode } from '../../planning/pick-node.ts';
import { obeyPolicy, policySubject, violationsIn } from '../../planning/policy-check.ts';
import { newRuleProblem } from '../../planning/rule-check.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { expectDisks, nicFrom, type Sender, senderOf, takeDisks } from '../backup/instance-arrival.ts';
import {
  type BackupSource,
  disksOf,
  type FoundBackup,
  findBackup,
  nicsOf,
  sourceOf,
} from '../backup/instance-import.ts';
import { compression, signedText } from '../backup/transfer-params.ts';
import { file_driver } from '../common/ignored-params.ts';
import {
  cluster_shared,
  clusterOf,
  diskLocks,
  findInstance,
  findNode,
  groupOfNode,
  needNetwork,
  needNode,
  nodeLock,
  refuseBlacklisted,
} from '../common/lookup.ts';
import { checkName, type NameChecks, name_checks } from '../common/name-check.ts';
import { checkBeParams, checkCpuMask, checkHvConflicts, checkHvParams } from '../common/param-check.ts';
import { waitForSync } from '../disk/secondary-replica.ts';
import { sub_directory } from '../disk/sub-directory.ts';
import { cannotTake, isRefusal, most_targets, noOtherNode, type PassedOver } from '../move/target-check.ts';
import { withCommunication } from './communication.ts';
import { type HelperTimeouts, helper_timeouts, installByHelper, planHelper } from './helper-install.ts';
import { withoutDefaults } from './identify-defaults.ts';
import { intoReserved, planCommit } from './instance-commit.ts';
import { tellSystem } from './instance-rename.ts';
import {
  type DiskRequest,
  dicts,
  disk_fields,
  max_disks,
  max_nics,
  type NicRequest,
  nic_fields,
  planDisks,
  planNics,
  readDisk,
  readNic,
} from './instance-spec.ts';
import { setAdminState } from './instance-steps.ts';
import { checkNics } from './nic-check.ts';
import { openScreenWarning } from './open-console.ts';
import { neededOs, osParamTexts, osRefused, sealedOsParams } from './os-check.ts';
import { osImageIn, warnOfUnreadParams, writeOsImage } from './os-image.ts';

const parse = parser({
  instance_name: name,
  mode: oneOf('create', 'import', 'remote-import'),
  disks: dicts(max_disks, disk_fields),
  nics: dicts(max_nics, nic_fields),
  disk_template: nullable(oneOf(...template_names)),
  hypervisor: nullable(oneOf(...hypervisor_names)),
  hvparams: optional(params, {}),
  beparams: optional(params, {}),
  osparams: optional(params, {}),
  os_type: nullable(name),
  no_install: nullable(flag),
  pnode: nullable(name),
  pnode_uuid: nullable(name),
  snode: nullable(name),
  snode_uuid: nullable(name),
  group_name: nullable(name),
  start: optional(flag, true),
  tags: optional(listOf(text, 4_096), []),
  force_variant: optional(flag, false),
  wait_for_sync: optional(flag, true),
  ignore_ipolicy: optional(flag, false),
  conflicts_check: optional(flag, true),
  opportunistic_locking: optional(flag, false),
  source_shutdown_timeout: optional(integer(0, 86_400), 120),
  ...name_checks,
  file_driver,
  file_storage_dir: nullable(sub_directory),
  iallocator: { ...nullable(built_in_allocator), unused: true },
  identify_defaults: optional(flag, false),
  // In an import no `nics` means those of the backup.
  skein_no_nics: optional(flag, false),
  osparams_private: nullable(params),
  osparams_secret: nullable(params),
  source_handshake: nullable(signedText),
  source_instance_name: nullable(name),
  source_x509_ca: nullable(text),
  src_node: nullable(name),
  src_node_uuid: nullable(name),
  src_path: nullable(name),
  compress: compression,
  forthcoming: optional(flag, false),
  commit: optional(flag, false),
  instance_communication: optional(flag, false),
  ...helper_timeouts,
}); // prettier-ignore

/** What is asked for. */
export interface CreateParams extends NameChecks, HelperTimeouts {
  readonly forthcoming: boolean;
  readonly commit: boolean;
  readonly instance_communication: boolean;
  readonly name: string;
  readonly disks: readonly DiskRequest[];
  readonly nics: readonly NicRequest[];
  readonly disk_template: string | null;
  readonly hypervisor: string | null;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /** Sealed, like the secret ones, which are for the installation alone. */
  readonly osparams_private: Params | null;
  readonly osparams_secret: Params | null;
  readonly os_type: string | null;
  readonly force_variant: boolean;
  readonly file_storage_dir: string | null;
  readonly identify_defaults: boolean;
  readonly skein_no_nics: boolean;
  readonly install: boolean;
  /** The OS must exist even where there is no disk to install it on. */
  readonly check_os: boolean;
  readonly pnode: string | null;
  readonly snode: string | null;
  readonly group_name: string | null;
  readonly opportunistic_locking: boolean;
  readonly start: boolean;
  readonly wait_for_sync: boolean;
  readonly tags: readonly string[];
  readonly ignore_ipolicy: boolean;
  readonly conflicts_check: boolean;
  /** null: its disks are not from a backup. */
  readonly source: BackupSource | null;
  /** null: they are not from another cluster. */
  readonly sender: Sender | null;
  readonly compress: boolean;
}

type NewInstance = Omit<Instance, 'serial_no' | 'ctime' | 'mtime' | 'owner' | 'guarded' | 'owner_log'>;

/** What is to be made; plain data. */
export interface Plan {
  readonly instance: NewInstance;
  readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
  readonly node_name: string;
  readonly boot: number;
  readonly memory_mib: number;
  /** What placement has to say of it; '' or, in an older log, absent: nothing. */
  readonly warning?: string;
  /** Filled, as the node is to check them. */
  readonly hvparams: Params;
  readonly nics: readonly NicLink[];
  /** What of the policy it breaks and was to be ignored. */
  readonly ignored: string | null;
  /** The forthcoming instance whose place it takes. */
  readonly reserved?: Pick<Plan, 'instance' | 'disks'>;
}

export const instanceCreate: Opcode<CreateParams> = {
  id: 'OP_INSTANCE_CREATE',
  version: 2,
  hooks: instanceHooks('instance-add', {
    env: (scene) => ({ ...paramEnv({ ADD_MODE: 'mode' })(scene), ...backupEnv(scene) }),
  }),
  rights: {
    kind: 'instance',
    verb: 'create',
    params: [
      'disks',
      'nics',
      'disk_template',
      'beparams',
      'wait_for_sync',
      'osparams',
      'osparams_private',
      'osparams_secret',
      'force_variant',
      'name_check',
      'ip_check',
      'mode',
      'hypervisor',
      'os_type',
      'no_install',
      'pnode',
      'snode',
      'group_name',
      'start',
      'tags',
      'forthcoming',
      'commit',
    ],
  },
  parse(input) {
    const { instance_name, pnode, pnode_uuid, snode, snode_uuid, ...others } = parse(input);
    const { source_handshake, source_instance_name, source_x509_ca, source_shutdown_timeout, ...most } =
      others;
    const { disks, nics, no_install, mode, src_node, src_node_uuid, src_path, compress, ...rest } = most;
    const wrong =
      checkInstanceName(instance_name) ??
      rest.tags.map((tag) => checkTag(tag)).find((verdict) => verdict !== null) ??
      null;
    if (wrong !== null) throw wrongInput(wrong);
    const diskless = rest.disk_template !== null && !hasDisks(rest.disk_template);
    if (diskless && disks.length > 0)
      throw wrongInput(`the disk template diskless allows no disks, but the request has ${disks.length}`);
    const imports = mode === 'import';
    const sender = senderOf(mode, {
      ...{ source_handshake, source_instance_name, source_x509_ca, source_shutdown_timeout },
      compress: compress && !imports,
    });
    const src = src_node_uuid ?? src_node;
    if (!imports && (src !== null || src_path !== null))
      throw wrongInput(`${src === null ? 'src_path' : 'src_node'} is only valid for an import`);
    if (rest.skein_no_nics && nics.length > 0) throw wrongInput('skein_no_nics cannot be combined with nics');
    if (rest.forthcoming && rest.commit) throw wrongInput('forthcoming and commit cannot be combined');
    if (rest.forthcoming && Object.keys(rest.osparams_secret ?? {}).length > 0)
      throw wrongInput(
        'secret OS parameters are not stored; pass them with --commit, not with --forthcoming',
      );
    const is_new = !imports && sender === null && !(no_install ?? false);
    const install = is_new && !diskless;
    const image = osImageIn(rest.osparams, rest.osparams_private, rest.osparams_secret);
    if (install && rest.os_type === null && image === '' && !rest.forthcoming && !rest.commit)
      throw wrongInput('no OS was given; use -o OS (os_type), -O os-image=IMAGE or --no-install');
    const where = { pnode: pnode_uuid ?? pnode, snode: snode_uuid ?? snode };
    checkOpportunistic(rest.opportunistic_locking, where.pnode);
    const disk_requests = disks.map(readDisk);
    const source = imports ? sourceOf(instance_name, src, src_path) : null;
    if (rest.disk_template !== null) checkSecondNode({ ...where, disks: disk_requests }, rest.disk_template);
    return {
      ...rest,
      ...where,
      source,
      sender,
      compress,
      name: instance_name,
      install,
      start: rest.start && !rest.forthcoming,
      check_os: is_new && (rest.os_type !== null || rest.commit),
      disks: disk_requests,
      nics: (sender === null ? nics : nics.map(nicFrom)).map(readNic),
      beparams: checkBeParams(rest.beparams),
    };
  },
  summary: (given) => summary('OP_INSTANCE_CREATE', given.name),
  locks(given, state) {
    if (given.commit) return diskLocks(state, given.name);
    const named = [given.pnode, given.snode].flatMap((ref) =>
      ref === null ? [] : (findNode(state, ref) ?? []),
    );
    const nodes =
      given.pnode !== null && named.length > 0
        ? named.map((node) => nodeLock(node.uuid, false))
        : candidateLocks(state, given.opportunistic_locking);
    return [cluster_shared, { name: `instance/${given.name}`, exclusive: true }, ...nodes];
  },
  // An installation takes minutes, and has nothing to do with the nodes that were not chosen.
  locksLeft: ({ commit, name }, state) =>
    !commit && findInstance(state, name)?.name === name ? diskLocks(state, name) : null,
  async run(ctx: RunContext, asked) {
    const found = asked.source === null ? null : await findBackup(ctx, asked.source);
    const given = found === null ? asked : await ctx.learn('as-it-was', () => asItWas(ctx, asked, found));
    const { plan, by_helper } = await planAndCheck(ctx, given, found);
    const { instance, disks } = plan;
    const node = instance.primary_node;
    const open_screen = openScreenWarning(fillHvParams(clusterOf(ctx.state), instance));
    if (open_screen) await ctx.log(open_screen, 'warning');
    const helper = by_helper ? await ctx.learn('helper', () => planHelper(ctx, plan)) : null;
    await checkSecond(ctx, plan);
    const { sender } = given;
    const offer =
      sender === null || given.forthcoming ? null : await expectDisks(ctx, instance, disks, sender);

    const time = ctx.wall();
    const add = { type: 'instance-add', time, instance, disks, boot: plan.boot } as const;
    const remove = { type: 'instance-remove', time, uuid: instance.uuid, if_epoch: 1 } as const;
    if (plan.reserved) await ctx.commit('add', [remove, add], [remove, { ...add, ...plan.reserved }]);
    else await ctx.commit('add', [add], [remove]);
    if (given.forthcoming) return [plan.node_name];
    for (const [index, disk] of disks.entries()) {
      const { uuid, size, mode, logical_id } = disk;
      const spec = { uuid, instance_name: instance.name, index, size, mode, logical_id };
      await ctx.step(
        `create-disk-${index}`,
        node,
        'disk.create',
        { disk: uuid },
        {
          undo: { verb: 'disk.remove', args: { template: instance.disk_template, disk: spec } },
        },
      ); // prettier-ignore
      const second = disks[index]!.mirror?.nodes[1];
      if (second !== undefined) {
        const undo = { verb: 'disk.remove', args: { template: instance.disk_template, disk: spec } } as const;
        await ctx.step(`create-second-${index}`, second, 'disk.create', { disk: uuid }, { undo });
      }
    }
    if (found !== null) await restore(ctx, plan, found, given.compress);
    if (sender !== null && offer !== null) await takeDisks(ctx, instance, disks, sender, offer);
    await writeOsImage(ctx, node, { instance: instance.uuid, image: plan.image });
    if (plan.image !== '' && helper === null)
      await warnOfUnreadParams(ctx, instance.osparams, given.osparams_private, given.osparams_secret);
    if (helper !== null) await installByHelper(ctx, instance, helper, given);
    // As in Ganeti: most `create` scripts would put a new file system over the image.
    else if (plan.image === '' && runsScripts(plan, given)) {
      const osparams = osParamTexts(instance.osparams);
      const sealed = sealedOsParams(given.osparams_secret);
      const forced = given.force_variant ? ({ force_variant: true } as const) : {};
      const args = { instance: instance.uuid, reinstall: false, osparams, ...sealed, ...forced };
      await ctx.step('install', node, 'os.create', args);
    }
    // Or a later commit would start a second guest of this uuid under epoch 1.
    if (given.commit) ctx.pointOfNoReturn();
    if (given.start) {
      await ctx.commit('admin-up', [setAdminState(ctx, instance.uuid, 'up', 'admin')]);
      await ctx.step(
        'start',
        node,
        'instance.start',
        { instance: instance.uuid, epoch: 1, hvparams: {}, paused: false },
        {
          undo: {
            verb: 'instance.cleanup',
            args: { instance: instance.uuid, name: instance.name, hypervisor: instance.hypervisor },
          },
        },
      ); // prettier-ignore
    }
    if (given.wait_for_sync) await waitForSync(ctx, instance);
    return [plan.node_name];
  },
};

/** Where placement chooses, a node that could not run the instance is passed over. */
async function planAndCheck(
  ctx: RunContext,
  given: CreateParams,
  found: FoundBackup | null,
): Promise<{ readonly plan: Plan & { readonly image: string }; readonly by_helper: boolean }> {
  let passed: PassedOver = [];
  let refusal: OpError | null = null;
  for (;;) {
    const plan = await ctx
      .learn(passed.length === 0 ? 'plan' : replanStep(passed.length), async () => {
        const made = await (given.commit ? planCommit(ctx, given) : makePlan(ctx, given, passed));
        const nics = withEarlyAddresses(ctx, made.instance.uuid, made.instance.nics);
        return { ...made, instance: { ...made.instance, nics }, image: imageFor(made, given) };
      })
      .catch((error: unknown) => {
        throw refusal !== null && error instanceof OpError ? noOtherNode(refusal, error) : error;
      });
    if (refusal !== null) await ctx.log(`${refusal.message}; trying node ${plan.node_name}`, 'warning');
    const { instance, disks } = plan;
    ctx.foretell({ instance, disks, source: found && { node: found.node, files: found.backup.files } });
    const node = instance.primary_node;
    // As Ganeti: uuids here, names when it is done.
    ctx.answerIfDry(disks[0]?.mirror?.nodes ?? [node]);
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    await checkName(ctx, node, instance.name, given);
    try {
      return { plan, by_helper: await checkNode(ctx, plan, given) };
    } catch (error) {
      const may_choose = given.pnode === null && !given.commit && passed.length + 1 < most_targets;
      if (!may_choose || !(error instanceof OpError) || !isRefusal(error.message)) throw error;
      refusal = error;
      passed = [...passed, [node, 'cannot take it']];
    }
  }
}

/** '': none is written. As in Ganeti, `no_install` is about scripts only, and an import has its data already. */
function imageFor({ instance, disks }: Plan, given: CreateParams): string {
  if (given.source !== null || given.sender !== null) return '';
  const image = osImageIn(instance.osparams);
  if (image === '' || disks.length > 0) return image;
  throw wrongInput(`instance ${instance.name} has no disk to write the OS image to`);
}

/** What was not asked for is as the backup has it. */
function asItWas(ctx: RunContext, asked: CreateParams, { backup }: FoundBackup): CreateParams {
  if (asked.commit) return intoReserved(ctx.state, asked, backup);
  const { os, disk_template, hypervisor } = backup;
  return {
    ...asked,
    disk_template: asked.disk_template ?? disk_template,
    hypervisor: asked.hypervisor ?? hypervisor,
    os_type: asked.os_type ?? (os === '' ? null : os),
    hvparams: { ...backup.hvparams, ...asked.hvparams },
    beparams: { ...backup.beparams, ...asked.beparams },
    osparams: { ...backup.osparams, ...asked.osparams },
    osparams_private: { ...backup.osparams_private, ...asked.osparams_private },
    tags: asked.tags.length > 0 ? asked.tags : backup.tags,
    nics: asked.nics.length > 0 || asked.skein_no_nics ? asked.nics : nicsOf(ctx, asked.name, backup),
    disks: disksOf(asked.disks, backup),
  };
}

async function restore(
  ctx: RunContext,
  { instance, disks }: Plan,
  { node, backup }: FoundBackup,
  compress: boolean,
): Promise<void> {
  const { primary_node, uuid } = instance;
  for (const [at, { uuid: image, size }] of backup.disks.entries()) {
    const disk = disks[at]!;
    await ctx.log(`restoring disk ${at} (${size} MiB) from backup ${backup.name}`);
    const part = size < disk.size ? { image_mib: size } : {};
    const args = {
      disk: disk.uuid,
      from: node,
      name: backup.name,
      image,
      ...part,
      ...(compress && { compress }),
    };
    await ctx.step(`restore-${at}`, primary_node, 'backup.restore', args);
  }
  if (instance.name !== backup.name && instance.os !== '' && backup.disks.length > 0)
    await tellSystem(ctx, uuid, primary_node, backup.name);
}

/** Judges what is asked for, and chooses its nodes; for use inside `learn`. */
export async function makePlan(ctx: RunContext, asked: CreateParams, passed: PassedOver = []): Promise<Plan> {
  const { state } = ctx;
  const given = asked.instance_communication
    ? { ...asked, nics: withCommunication(state, asked.name, asked.nics) }
    : asked;
  const cluster = clusterOf(state);
  if (findInstance(state, given.name))
    throw new OpError('OpPrereqError', `instance ${given.name} already exists`, 'already_exists');
  const disk_template = enabled('disk template', given.disk_template, cluster.enabled_disk_templates);
  checkSecondNode(given, disk_template);
  const hypervisor = enabled('hypervisor', given.hypervisor, cluster.enabled_hypervisors);
  if (!hasDisks(disk_template) && given.disks.length > 0)
    throw wrongInput(`the disk template diskless allows no disks, but the request has ${given.disks.length}`);
  if (hasDisks(disk_template) && given.disks.length === 0)
    throw wrongInput(`the disk template ${disk_template} needs at least one disk; use -s SIZE or --disk`);
  const hvparams = checkHvParams(hypervisor, given.hvparams);
  const os = given.os_type ?? '';
  refuseBlacklisted(cluster, os);
  const own = { hypervisor, os, hvparams, beparams: given.beparams };
  const be = fillBeParams(cluster, own);
  checkCpuMask(cluster, own);
  checkHvConflicts(cluster, { ...own, name: given.name, disk_template });
  if (be.minmem > be.maxmem)
    throw wrongInput(`minmem (${be.minmem} MiB) is larger than maxmem (${be.maxmem} MiB)`);

  const group =
    given.group_name === null
      ? null
      : state.list('groups').find((each) => each.name === given.group_name || each.uuid === given.group_name);
  if (group === undefined)
    throw new OpError(
      'OpPrereqError',
      `there is no node group ${JSON.stringify(given.group_name)}`,
      'unknown_entity',
    );
  const tags = [...new Set(given.tags)].sort();
  const wrong_rule = newRuleProblem(state, { kind: 'instance', uuid: given.name, add: tags, remove: [] });
  if (wrong_rule !== null) throw wrongInput(wrong_rule);
  const uuid = ctx.draw.uuid();
  const networks = given.nics.map(({ network }) => ({
    network: network === null ? null : needNetwork(state, network).uuid,
  }));
  const born = {
    admin_state: 'down',
    admin_state_source: 'admin',
    ...(given.forthcoming && { forthcoming: true as const }),
  } as const;
  const wanted = {
    instance: { ...own, ...born, uuid, name: given.name, disk_template, tags, nics: networks },
    disks: given.disks.map(({ size_mib }) => ({ size: size_mib })),
    starts: given.start,
  };
  const subject = policySubject(be, {
    disks_mib: given.disks.map((disk) => disk.size_mib),
    nic_count: given.nics.length,
    disk_template,
  });
  const locked = given.opportunistic_locking ? nodesNotHeld(state, ctx.job) : [];
  const { node, second, warning } =
    given.pnode !== null
      ? await pickNamed(ctx, wanted, given.pnode, given.snode)
      : await pickNode(
          ctx,
          wanted,
          group?.uuid ?? null,
          given.ignore_ipolicy ? null : subject,
          locked,
          passed,
        );
  const violations = violationsIn(cluster, groupOfNode(state, node.uuid), subject);
  const ignored = obeyPolicy(given.name, violations, given.ignore_ipolicy);

  const made = { uuid, name: given.name, sub_directory: given.file_storage_dir };
  const nodes = second === null ? null : [node.uuid, second.uuid];
  const disks = planDisks(cluster, disk_template, made, given.disks, nodes, () => ctx.draw.uuid());
  const nics = planNics(state, given.nics, new Set(), ctx.draw);
  const group_there = groupOfNode(state, node.uuid);
  const osparams_private = osParamTexts(given.osparams_private ?? {});
  checkNics(state, group_there, own.hypervisor, nics, given.conflicts_check);
  return {
    instance: {
      ...own,
      uuid,
      name: given.name,
      primary_node: node.uuid,
      osparams: given.osparams,
      ...(Object.keys(osparams_private).length === 0 ? {} : { osparams_private }),
      disk_template,
      nics,
      ...born,
      disks: disks.map((disk) => disk.uuid),
      tags,
      ...(given.identify_defaults
        ? withoutDefaults(cluster, { ...own, osparams: given.osparams, nics })
        : {}),
    },
    disks,
    node_name: node.name,
    boot: node.boot,
    memory_mib: be.maxmem,
    warning,
    hvparams: fillHvParams(cluster, own),
    ignored,
    nics: nics.map((nic) => fillNicParams(cluster, nic, group_there)),
  }; // prettier-ignore
}

/** @throws OpError unless a second node is named where one is needed, and only there */
function checkSecondNode(
  { pnode, snode, disks }: Pick<CreateParams, 'pnode' | 'snode' | 'disks'>,
  disk_template: string,
): void {
  if (!isReplicated(disk_template)) {
    if (snode === null) return;
    throw wrongInput(
      `the disk template ${disk_template} has no secondary node, but ${snode} was given as one`,
    );
  }
  if ((pnode === null) !== (snode === null))
    throw wrongInput(
      `the disk template mirror needs two nodes, but only ${pnode ?? snode} was given; use -n NODE1:NODE2, or omit -n`,
    );
  if (disks.some((disk) => disk.mode === 'ro'))
    throw wrongInput('the disk template mirror does not support read-only disks (mode=ro)');
}

const runsScripts = ({ instance, disks }: Plan, given: CreateParams): boolean =>
  given.install && instance.os !== '' && disks.length > 0;

/** Answers whether a helper guest has to install it now. */
async function checkNode(ctx: RunContext, plan: Plan, given: CreateParams): Promise<boolean> {
  const { instance, node_name, memory_mib } = plan;
  const { problems, os_problem, os_untrusted, free_memory_mib } = await ctx.step(
    'check',
    instance.primary_node,
    'node.check',
    {
      hypervisor: instance.hypervisor,
      disk_template: instance.disk_template,
      os: given.check_os ? neededOs(instance.os, given.force_variant) : '',
      memory_mib: given.start ? memory_mib : 0,
      hvparams: { ...plan.hvparams },
      nics: plan.nics,
    },
  );
  if (os_problem) throw osRefused(node_name, os_problem);
  if (problems.length > 0) throw cannotTake(node_name, instance.name, problems);
  const by_helper = os_untrusted === true && runsScripts(plan, given) && !given.forthcoming;
  if ((given.start || by_helper) && free_memory_mib < memory_mib) {
    throw new OpError(
      'OpPrereqError',
      `node ${node_name} has ${free_memory_mib} MiB of memory free; instance ${instance.name} needs ${memory_mib} MiB`,
      'insufficient_resources',
    );
  }
  return by_helper;
}

/** The node that is to have the second copies must be able to keep them. */
async function checkSecond(ctx: RunContext, { instance, disks }: Plan): Promise<void> {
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

/** The one given, if the cluster has it enabled; otherwise the cluster's first. */
function enabled(what: string, given: string | null, known: readonly string[]): string {
  const chosen = given ?? known[0];
  if (chosen !== undefined && known.includes(chosen)) return chosen;
  throw wrongInput(
    `${what} ${JSON.stringify(chosen ?? null)} is not enabled: expected one of ${known.join(', ')}`,
  );
}
