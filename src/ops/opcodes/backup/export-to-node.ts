/**
 * Exports an instance to a node of this cluster. The previous export on that node is kept until the new one
 * is complete.
 */

import { doubtOf } from '../../../config/copies/doubt.ts';
import { type Doubt, doubtOfExport } from '../../../config/copies/doubt-marks.ts';
import { lossOfExported } from '../../../config/copies/leaving.ts';
import { exportRefusal } from '../../../config/copies/stored-copies.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { sizeText } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance, needNode } from '../common/lookup.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import { startGuest } from '../instance/instance-steps.ts';
import { neededOs, osRefused } from '../instance/os-check.ts';
import { warnOfDoubtfulCopy } from './doubt-warning.ts';
import { type ExportMethod, type ExportWishes, exportMethod, hasExportVerbs } from './export-plan.ts';
import {
  type ExportSource,
  exportFacts,
  readyForExport,
  startAfterExport,
  staysDown,
  toExport,
} from './export-source.ts';
import { checkLeaving } from './leaving.ts';

export interface LocalExport extends ExportSource, ExportWishes {
  /** The name of the export, or null to use the name of the instance. */
  readonly export_name: string | null;
  /** Whether an export from a doubtful replica may replace a good one. */
  readonly replace_good?: boolean;
}

type Method = ExportMethod & { readonly os: string };

interface Plan {
  readonly facts: InstanceFacts;
  readonly target: { readonly uuid: string; readonly name: string };
  /** How the export is made. Undefined below feature level 3, and in jobs that an earlier release planned. */
  readonly method?: Method;
  /**
   * Why the replicas were doubtful when the job began, or null. Undefined if an earlier release planned it.
   */
  readonly doubt?: Doubt | null;
}

interface Written {
  readonly facts: InstanceFacts;
  readonly copied_bytes: number;
  readonly dir?: string;
  /** The time in the export's description. Undefined below feature level 3. */
  readonly time?: number;
  readonly doubt?: Doubt | null;
}

const report_timeout_ms = 10_000;

/** Refuses before the guest is stopped. The node that stores the export checks this again at the end. */
function keepGoodExport(
  ctx: RunContext,
  given: LocalExport,
  node: string,
  name: string,
  doubt: Doubt | null,
): void {
  const { backups = [], export_doubts } = ctx.ports.live(node) ?? {};
  if (!backups.includes(name)) return;
  const refused = exportRefusal(name, doubtOfExport(export_doubts, name), doubt, given.replace_good === true);
  if (refused !== null) throw new OpError('OpPrereqError', refused, 'wrong_state');
}

function plan(ctx: RunContext, given: LocalExport, node: string): Plan {
  const { uuid, name, offline } = needNode(ctx.state, node);
  if (offline) throw new OpError('OpPrereqError', `node ${name} is marked offline`, 'wrong_state');
  const facts = exportFacts(ctx, given);
  const instance = needInstance(ctx.state, facts.uuid);
  if (given.remove_instance) checkLeaving(ctx, facts.uuid);
  const method = exportMethod(instance, given);
  const doubt = doubtOf(ctx.state, instance);
  keepGoodExport(ctx, given, uuid, given.export_name ?? facts.name, doubt);
  const common = { facts, target: { uuid, name }, doubt };
  if (hasExportVerbs(ctx.state)) return { ...common, method: { ...method, os: instance.os } };
  if (method.guest === 'up' || given.dumps === 'script' || given.export_name !== null)
    throw wrongInput('this kind of export needs feature level 3; run skein cluster upgrade');
  return common;
}

/**
 * Waits until the node's report lists the export, or no longer lists it, because listings and imports rely on
 * these reports. A timeout is not an error.
 */
export async function awaitReport(
  ctx: RunContext,
  node: string,
  name: string,
  listed: boolean,
): Promise<void> {
  await ctx.until(() => (ctx.ports.live(node)?.backups ?? []).includes(name) === listed, report_timeout_ms);
}

function toExportHere(ctx: RunContext, given: LocalExport, { facts, target, method }: Plan): Intention {
  const replaces = ctx.ports.live(target.uuid)?.backups?.includes(given.export_name ?? facts.name);
  const size = sizeText(facts.disks.map(({ spec }) => spec));
  const text = `export ${size} of instance ${facts.name} to node ${target.name}${replaces ? ', and delete the earlier export there' : ''}`;
  return toExport(facts, given, method?.guest !== 'up', text);
}

function announce(ctx: RunContext, facts: InstanceFacts, { target }: Plan): Promise<void> {
  return ctx.log(
    `copying ${counted(facts.disks.length, 'disk')} of instance ${facts.name} to node ${target.name}`,
  );
}

async function writeStopped(ctx: RunContext, given: LocalExport, planned: Plan): Promise<Written> {
  const facts = await readyForExport(ctx, planned.facts, given);
  await announce(ctx, facts, planned);
  const args = { instance: facts.uuid, from: facts.owner.node, ...(given.compress && { compress: true }) };
  const { copied_bytes } = await ctx.step('write', planned.target.uuid, 'backup.write', args, {
    commit: () => staysDown(ctx, facts, given),
  });
  return { facts, copied_bytes };
}

async function checkScript(ctx: RunContext, facts: InstanceFacts, os: string): Promise<void> {
  const { hypervisor, disk_template, owner, node_name } = facts;
  const args = { hypervisor, disk_template, os: neededOs(os, true), memory_mib: 0, hvparams: {}, nics: [] };
  const { os_problem } = await ctx.step('check-os', owner.node, 'node.check', args);
  if (os_problem) throw osRefused(node_name, `${os_problem}; to export raw images, use --dumps raw`);
}

async function write(
  ctx: RunContext,
  given: LocalExport,
  planned: Plan,
  { guest, by_script, os }: Method,
): Promise<Written> {
  const to = planned.target.uuid;
  const name = given.export_name ?? planned.facts.name;
  // This step proves that the target node responds before the guest is stopped. Its undo makes the node clean
  // up if the export fails.
  const discard = { verb: 'export.discard', args: { name } } as const;
  const prepare = () => ctx.step('prepare', to, discard.verb, discard.args, { undo: discard });
  if (by_script) await checkScript(ctx, planned.facts, os);
  if (guest === 'up') await needRecordedSizes(ctx, planned.facts).then(prepare);
  const facts = guest === 'up' ? planned.facts : await readyForExport(ctx, planned.facts, given, prepare);
  const { uuid: instance, owner } = facts;
  // The guest starts paused, so that its disks are captured before it writes to them. If the capture fails,
  // the undo of the earlier stop lets the guest run.
  if (guest === 'restart')
    await startGuest(ctx, facts, owner.node, owner.epoch, { hvparams: {}, paused: true, undo: false });
  await announce(ctx, facts, planned);
  if (by_script) await ctx.log('the export script of its OS definition decides which data is saved');
  const paused_epoch = guest === 'restart' ? owner.epoch : null;
  const send = { instance, to, name, by_script, compress: given.compress, paused_epoch };
  const sent = await ctx.step('send', owner.node, 'export.send', send);
  const { time, dump_bytes, copied_bytes, consistency } = sent;
  // An earlier release may have recorded the next step without the mark, and a replay must ask for the same.
  const doubt = planned.doubt === undefined ? null : (sent.doubt ?? planned.doubt);
  const { dir } = await ctx.step(
    'complete',
    to,
    'export.complete',
    {
      instance,
      name,
      time,
      by_script,
      dump_bytes,
      ...(doubt && { doubt }),
      ...(given.replace_good && { replace_good: true }),
    },
    {
      commit: () => staysDown(ctx, facts, given),
    },
  );
  if (consistency === 'crash')
    await ctx.log(
      'the guest was running and no guest agent froze its file systems, so the disks are saved as after a power failure',
      guest === 'up' ? 'message' : 'warning',
    );
  return { facts, copied_bytes, dir, time, doubt };
}

export async function exportToNode(ctx: RunContext, given: LocalExport, node: string): Promise<Written> {
  const planned = await ctx.learn('plan', () => plan(ctx, given, node));
  const { target, method } = planned;
  ctx.foretell({ target: target.uuid });
  ctx.intend(toExportHere(ctx, given, planned));
  const written = await (method === undefined
    ? writeStopped(ctx, given, planned)
    : write(ctx, given, planned, method));
  const { facts, time } = written;
  if (given.remove_instance) ctx.pointOfNoReturn();
  else if ((method?.guest ?? 'down') === 'down') await startAfterExport(ctx, facts);
  const name = given.export_name ?? facts.name;
  await awaitReport(ctx, target.uuid, name, true);
  await ctx.log(
    `created backup ${name} on node ${target.name}: ${Math.round(written.copied_bytes / 2 ** 20)} MiB`,
  );
  await warnOfDoubtfulCopy(ctx, 'this export', written.doubt ?? planned.doubt, facts.name);
  const which = { name, ...(time !== undefined && { time }) };
  const loss = () => lossOfExported(ctx.state, needInstance(ctx.state, facts.uuid), target.uuid, which);
  if (given.remove_instance)
    await removeStopped(ctx, facts, () => ctx.permit(loss), given.ignore_remove_failures);
  return written;
}
