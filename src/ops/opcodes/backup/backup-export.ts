/**
 * Writes a backup of an instance on a node: an image of each of its disks, and what it is. Its guest is stopped meanwhile, so that
 * all disks are of one moment, and started again. A former backup on that node stays until the new one is complete.
 * In mode `remote` the disks go to another cluster instead, which was told to expect them (backup-send.ts).
 */

import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv, targetName } from '../../hooks/declare-hooks.ts';
import type { ExportTarget } from '../../node-verbs.ts';
import {
  flag,
  integer,
  name,
  nullable,
  oneOf,
  optional,
  type Param,
  parser,
  text,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  findNode,
  type InstanceFacts,
  instance_ref,
  instanceLocks,
  needNode,
  nodeLock,
  refOf,
} from '../common/lookup.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import { sendElsewhere } from './backup-send.ts';
import {
  type ExportSource,
  exportFacts,
  readyForExport,
  startAfterExport,
  staysDown,
} from './export-source.ts';
import { compression, signedText, targets } from './transfer-params.ts';
import { checkZeroing, zeroing_params } from './zero-free-space.ts';

const nodeOrTargets: Param<string | readonly (readonly unknown[])[]> = {
  expected: 'a node name, or the list of disk targets from the destination cluster',
  required: true,
  read: (value) => name.read(value) ?? targets.read(value),
};

const parse = parser({
  ...instance_ref,
  target_node: nullable(nodeOrTargets),
  target_node_uuid: nullable(name),
  mode: optional(oneOf('local', 'remote'), 'local'),
  shutdown: optional(flag, true),
  shutdown_timeout: optional(integer(0, 86_400), 120),
  compress: compression,
  remove_instance: optional(flag, false),
  ignore_remove_failures: optional(flag, false),
  x509_key_name: nullable(signedText),
  destination_x509_ca: nullable(text),
  ...zeroing_params,
  // Leave for the guest to be down until its disks are copied, as it always is.
  long_sleep: optional(flag, false),
});

interface ExportParams extends ExportSource {
  /** A node, or where another cluster takes the disks. */
  readonly target: string | ExportTarget;
}

export const backupExport: Opcode<ExportParams> = {
  id: 'OP_BACKUP_EXPORT',
  version: 2,
  hooks: instanceHooks('instance-export', {
    env: (scene) => ({
      ...paramEnv(
        {
          EXPORT_MODE: 'mode',
          EXPORT_DO_SHUTDOWN: 'shutdown',
          REMOVE_INSTANCE: 'remove_instance',
          SHUTDOWN_TIMEOUT: 'shutdown_timeout',
        },
        { shutdown_timeout: 120, mode: 'local', shutdown: true, remove_instance: false },
      )(scene),
      EXPORT_NODE: targetName(scene),
    }),
  }),
  rights: {
    kind: 'instance',
    verb: 'export',
    params: [
      'mode',
      'target_node',
      'shutdown',
      'long_sleep',
      'compress',
      'x509_key_name',
      'destination_x509_ca',
    ],
  },
  parse(input) {
    const { instance_name, instance_uuid, mode, long_sleep, ...others } = parse(input);
    if (long_sleep && !others.shutdown) throw wrongInput('long_sleep cannot be used when shutdown is false');
    checkZeroing(others);
    const { target_node, target_node_uuid, x509_key_name, destination_x509_ca, ...rest } = others;
    const instance = refOf('instance_name', instance_name, instance_uuid);
    if (mode === 'remote') {
      if (x509_key_name === null || destination_x509_ca === null || !Array.isArray(target_node))
        throw wrongInput(
          'mode remote needs x509_key_name (from preparing the export), and destination_x509_ca and target_node (from the destination cluster)',
        );
      return { ...rest, instance, target: { x509_key_name, destination_x509_ca, disks: target_node } };
    }
    if (x509_key_name !== null || destination_x509_ca !== null || Array.isArray(target_node))
      throw wrongInput('parameters for an export to another cluster are valid only in mode remote');
    return {
      ...rest,
      instance,
      target: refOf('target_node', target_node as string | null, target_node_uuid),
    };
  },
  summary: (given) => summary('OP_BACKUP_EXPORT', given.instance),
  locks(given, state) {
    const target = typeof given.target === 'string' ? findNode(state, given.target)?.uuid : undefined;
    return [
      ...instanceLocks(state, given.instance),
      ...(target === undefined ? [] : [nodeLock(target, false)]),
    ];
  },
  /** Answers as Ganeti: all is well, and so is each disk. */
  async run(ctx: RunContext, { target, ...given }) {
    const { disks } =
      typeof target === 'string'
        ? await writeBackup(ctx, given, target)
        : await sendElsewhere(ctx, given, target);
    return [true, disks.map(() => true)];
  },
};

async function writeBackup(ctx: RunContext, given: ExportSource, ref: string): Promise<InstanceFacts> {
  const { facts: planned, target } = await ctx.learn('plan', () => {
    const { uuid, name: node_name, offline } = needNode(ctx.state, ref);
    if (offline) throw new OpError('OpPrereqError', `node ${node_name} is marked offline`, 'wrong_state');
    return { facts: exportFacts(ctx, given), target: { uuid, name: node_name } };
  });
  ctx.foretell({ target: target.uuid });
  const facts = await readyForExport(ctx, planned, given);
  const { uuid, owner } = facts;
  await ctx.log(
    `copying ${counted(facts.disks.length, 'disk')} of instance ${facts.name} to node ${target.name}`,
  );
  const args = { instance: uuid, from: owner.node, ...(given.compress && { compress: true }) };
  const written = await ctx.step('write', target.uuid, 'backup.write', args, {
    commit: () => staysDown(ctx, facts, given),
  });
  if (given.remove_instance) ctx.pointOfNoReturn();
  else await startAfterExport(ctx, facts);
  const mib = Math.round(written.copied_bytes / (1 << 20));
  await ctx.log(`created backup ${facts.name} on node ${target.name}: ${mib} MiB`);
  if (given.remove_instance) await removeStopped(ctx, facts, given.ignore_remove_failures);
  return facts;
}
