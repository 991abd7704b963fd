/**
 * Reinstalls a stopped instance by writing its OS image and running the create script of its OS definition.
 * The data on its disks is lost. The given OS parameters apply only to this installation, and are not stored.
 */

import type { StateView } from '../../../config/api.ts';
import { saveMachine } from '../../../config/instances/machine/saved.ts';
import type { Place, SavedMachine } from '../../../config/instances/machine/schemas.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks } from '../../hooks/declare-hooks.ts';
import { flag, name, nullable, optional, params, parser, wrongInput } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
  instance_ref,
  instanceFacts,
  instanceLocks,
  needInstance,
  refOf,
  refuseBlacklisted,
} from '../common/lookup.ts';
import { checkHvConflicts } from '../common/param-check.ts';
import { endOverwrite } from '../disk/overwrite.ts';
import { reinstallWarnings } from '../image/cloud-init-warnings.ts';
import { checkDiskImage } from '../image/image-use.ts';
import { awaitDown, refuseUnlessDown } from './need-down.ts';
import { checkOs, neededOs, osParamTexts, sealedOsParams } from './os-check.ts';
import { osImageIn, writeOsImage } from './os-image.ts';

const parse = parser({
  ...instance_ref,
  force_variant: optional(flag, false),
  os_type: nullable(name),
  osparams: nullable(params),
  osparams_private: nullable(params),
  osparams_secret: nullable(params),
});

interface ReinstallParams {
  readonly instance: string;
  /** The OS to install, or null for the instance's current OS. */
  readonly os_type: string | null;
  readonly force_variant: boolean;
  readonly osparams: Readonly<Record<string, string>>;
  readonly sealed: ReturnType<typeof sealedOsParams>;
}

/** A new system is installed on disk 0, and expects that to be the first disk that it finds. */
function withDisksInOrder(state: StateView, instance: Instance): { reordered?: SavedMachine } {
  const machine = saveMachine(state, instance);
  const isBefore = (a: Place, b: Place): boolean =>
    a.address && b.address ? a.address.slot < b.address.slot : a.ordinal < b.ordinal;
  if (machine.disks.slice(1).every((disk, at) => isBefore(machine.disks[at]!, disk))) return {};
  const disks = machine.disks.map(({ serial }, ordinal) => ({ ordinal, ...(serial && { serial }) }));
  return { reordered: { ...machine, disks } };
}

export const instanceReinstall: Opcode<ReinstallParams> = {
  id: 'OP_INSTANCE_REINSTALL',
  version: 2,
  hooks: instanceHooks('instance-reinstall'),
  rights: {
    kind: 'instance',
    verb: 'modify',
    params: ['os_type', 'osparams', 'osparams_private', 'osparams_secret', 'force_variant'],
    permit(check, op) {
      check.pinned('instance', 'power', op['instance_name']);
      return op;
    },
  },
  parse(input) {
    const { instance_name, instance_uuid, os_type, force_variant, osparams, ...hidden } = parse(input);
    const instance = refOf('instance_name', instance_name, instance_uuid);
    osImageIn(osparams, hidden.osparams_private, hidden.osparams_secret);
    const sealed = sealedOsParams(hidden.osparams_private, hidden.osparams_secret);
    return { instance, os_type, force_variant, osparams: osParamTexts(osparams ?? {}), sealed };
  },
  summary: (given) => summary('OP_INSTANCE_REINSTALL', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  async run(ctx: RunContext, given) {
    const {
      os,
      changes_os,
      image,
      incomplete,
      cloud_init = [],
      reordered,
      ...facts
    } = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      if (found.admin_state === 'offline')
        throw new OpError(
          'OpPrereqError',
          `instance ${found.name} is marked offline; set it online first: skein instance modify --online ${found.name}`,
          'wrong_state',
        );
      const instance = needInstance(ctx.state, found.uuid);
      const had = instance.os;
      const wanted = given.os_type ?? had;
      if (found.disks.length === 0)
        throw new OpError('OpPrereqError', `instance ${found.name} has no disk to install on`, 'wrong_input');
      const image = osImageIn({ ...instance.osparams, ...given.osparams });
      if (wanted === '' && image === '')
        throw wrongInput(`instance ${found.name} has no OS; use -o OS (os_type) or -O os-image=IMAGE`);
      checkDiskImage(
        ctx.state,
        image,
        ctx.state.get('disks', instance.disks[0] ?? '')?.size ?? 0,
        instance.project,
      );
      if (wanted !== had) {
        refuseBlacklisted(clusterOf(ctx.state), wanted);
        checkHvConflicts(clusterOf(ctx.state), { ...instance, os: wanted });
      }
      // This comes last, so that nobody stops the guest for a request that is refused anyway.
      refuseUnlessDown(found);
      const incomplete = instance.overwritten_by !== undefined;
      const is_new_image = wanted === '' && osImageIn(given.osparams) !== '';
      const cloud_init = [
        ...reinstallWarnings(instance, { ...given.osparams, ...given.sealed.secrets }, is_new_image),
      ];
      return {
        ...found,
        os: wanted,
        changes_os: wanted !== had,
        image,
        incomplete,
        ...withDisksInOrder(ctx.state, instance),
        ...(cloud_init.length > 0 && { cloud_init }),
      };
    });
    ctx.intend(toDelete(facts.name, `overwrite the data of instance ${facts.name} with a new installation`));
    await awaitDown(ctx, facts);
    for (const warning of cloud_init) await ctx.log(warning, 'warning');
    await checkOs(ctx, facts, neededOs(os, given.force_variant));
    const { uuid, owner } = facts;
    if (reordered)
      await ctx.commit('machine', [{ type: 'machine-set', time: ctx.wall(), uuid, machine: reordered }]);
    await writeOsImage(ctx, owner.node, { instance: uuid, image });
    if (os === '') {
      if (incomplete) await endOverwrite(ctx, facts);
      return null;
    }
    // The new OS is recorded without an undo, because from here on the disks contain at least a part of it.
    if (changes_os)
      await ctx.commit('os', [
        { type: 'instance-set', time: ctx.wall(), uuid, if_epoch: owner.epoch, changes: { os } },
      ]);
    await ctx.log(`installing ${os} on the disks of instance ${facts.name}`);
    const { osparams, sealed } = given;
    const forced = given.force_variant ? ({ force_variant: true } as const) : {};
    const args = { instance: uuid, reinstall: true, osparams, ...sealed, ...forced };
    await ctx.step('install', owner.node, 'os.create', args);
    if (incomplete) await endOverwrite(ctx, facts);
    return null;
  },
};
