/**
 * Checks the files of a backup against their checksums. With `boot`, it also boots a restored copy without a
 * network, and then removes the copy.
 */

import type { StateView } from '../../../config/api.ts';
import { permitWithoutProof } from '../../../config/copies/rule.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, name, nullable, optional, parser } from '../../params.ts';
import { runningRow } from '../../planning/pick-node.ts';
import { keepStandbyMemory } from '../../planning/standby-memory.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { instanceFacts, needInstance } from '../common/lookup.ts';
import type { CreateParams } from '../instance/create/create-params.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import { setAdminState } from '../instance/instance-steps.ts';
import { error_chars } from './backup-create.ts';
import { withoutMedia } from './restore-media.ts';
import { copy_params, copyLocks, copyRequest, createFromBackup } from './restore-new.ts';
import {
  backup_id,
  former_name,
  type LocatedBackup,
  locateBackup,
  other_instance,
  seriesLocks,
  seriesName,
} from './target-lookup.ts';

const parse = parser({
  instance_name: name,
  target: name,
  id: nullable(backup_id),
  other_instance,
  former_name,
  boot: optional(flag, false),
  boot_timeout: optional(integer(1, 3_600), 180),
  ...copy_params,
});

type VerifyParams = ReturnType<typeof parse>;

const requestFor = (given: VerifyParams, original: string): CreateParams => ({
  ...copyRequest(`verify.${original}`, given, {
    skein_no_nics: true,
    ignore_ipolicy: true,
    wait_for_sync: false,
  }),
  is_test_copy: true,
});

function bootLocks(given: VerifyParams, state: StateView) {
  try {
    return copyLocks(requestFor(given, seriesName(state, given.former_name ?? given.instance_name)), state);
  } catch {
    // The job fails with the same error when it runs.
    return [];
  }
}

/**
 * Strips the settings that a test copy must not have. The copy must not take the original's host devices, and
 * rules and schedules must not select it by its tags. It gets no CD-ROM, because booting an installer proves
 * nothing about the backup.
 */
function isolated(located: LocatedBackup): LocatedBackup {
  const { usb_devices: _usb, pci_pass: _pci, ...hvparams } = located.settings.hvparams;
  return { ...located, settings: withoutMedia({ ...located.settings, hvparams, tags: [] }) };
}

async function bootCopy(
  ctx: RunContext,
  located: LocatedBackup,
  given: VerifyParams,
): Promise<string | null> {
  const { backup } = located;
  const instance = await createFromBackup(ctx, isolated(located), requestFor(given, backup.name), given);
  const facts = await ctx.learn('copy', async () => {
    const copy = needInstance(ctx.state, instance);
    await keepStandbyMemory(ctx, runningRow(ctx, copy, []), copy.owner.node);
    return instanceFacts(ctx.state, instance);
  });
  const { node, epoch } = facts.owner;
  const guest = { instance, name: facts.name, hypervisor: facts.hypervisor };
  const undo = { verb: 'instance.cleanup', args: guest } as const;
  await ctx.commit('admin-up', [setAdminState(ctx, instance, 'up', 'admin')]);
  await ctx.step('start', node, 'instance.start', { instance, epoch, hvparams: {}, paused: false }, { undo });
  await ctx.log(`waiting for ${facts.name} to boot on node ${facts.node_name}`);
  const args = { ...backup, instance, timeout_s: given.boot_timeout };
  const { not_recorded } = await ctx.step('await-boot', node, 'backup.await-boot', args);
  await ctx.commit('admin-down', [setAdminState(ctx, instance, 'down', 'admin')]);
  await ctx.step('stop', node, 'instance.stop', { ...guest, timeout_ms: 0 });
  ctx.pointOfNoReturn();
  // Removal failures are ignored, because a leftover copy would block the next verification. If the node
  // fails now, it removes this job's disks when it returns.
  await removeStopped(ctx, facts, () => permitWithoutProof('empty', 'a test copy'), true);
  return not_recorded;
}

/** If this is an instance's last backup, it counts as failed, so that the health checks report it. */
async function recordFailure(
  ctx: RunContext,
  { id, target }: LocatedBackup['backup'],
  { message }: OpError,
): Promise<void> {
  const instance = await ctx.learn('last-backup-of', () => {
    const statuses = ctx.state.list('backup_status');
    return statuses.find((each) => each.target === target && each.success?.id === id)?.instance ?? null;
  });
  if (instance === null) return;
  const error = `backup ${id} failed its verification: ${message}`.slice(0, error_chars);
  await ctx.commit('record-failure', [
    { type: 'backup-failed', time: ctx.wall(), instance, target, job: ctx.job, error },
  ]);
}

export const backupVerify: Opcode<VerifyParams> = {
  id: 'OP_BACKUP_VERIFY',
  version: 1,
  rights: { kind: 'instance', verb: 'export', params: ['target', 'id', 'former_name'] },
  parse,
  summary: ({ instance_name }) => summary('OP_BACKUP_VERIFY', instance_name),
  locks: (given, state) => [
    ...seriesLocks(state, given.target, given.former_name ?? given.instance_name, false),
    ...(given.boot ? bootLocks(given, state) : []),
  ],
  effectOnGuest: ({ instance_name }, name) => (name === instance_name ? 'none' : 'power'),
  async run(ctx: RunContext, given) {
    const located = await locateBackup(ctx, given);
    const { backup, node } = located;
    const checked = await ctx
      .step('verify', node, 'backup.verify', { ...backup, record: true })
      .catch(async (error: unknown) => {
        if (error instanceof OpError) await recordFailure(ctx, backup, error);
        throw error;
      });
    const { damaged_checksums } = checked;
    if (damaged_checksums === undefined)
      await ctx.log(`all files of backup ${backup.id} have the right checksums`);
    else
      await ctx.log(
        `backup ${backup.id} can be restored, but these checksum files are damaged or missing: ${damaged_checksums.join(', ')}; check the target's storage`,
        'warning',
      );
    const not_recorded = given.boot ? await bootCopy(ctx, located, given) : checked.not_recorded;
    if (not_recorded !== null)
      await ctx.log(`the result cannot be recorded in the target: ${not_recorded}`, 'warning');
    return backup.id;
  },
};
