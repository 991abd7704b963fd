/**
 * Exports an instance's settings and a point-in-time copy of its disks. The destination is a node of this
 * cluster (export-to-node.ts) or, in mode `remote`, another cluster that is waiting for the disks
 * (backup-send.ts).
 */

import { doubtOf } from '../../../config/copies/doubt.ts';
import { hasFilters } from '../../../config/firewall/members.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv, targetName } from '../../hooks/declare-hooks.ts';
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
import type { Opcode } from '../../types.ts';
import type { ExportTarget } from '../../verbs/export-verbs.ts';
import { findInstance, findNode, instance_ref, instanceLocks, nodeLock, refOf } from '../common/lookup.ts';
import { sendElsewhere } from './backup-send.ts';
import { warnOfDoubtfulCopy } from './doubt-warning.ts';
import { dump_choices } from './export-plan.ts';
import { exportToNode, type LocalExport } from './export-to-node.ts';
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
  // The guest stays down until its disks are copied.
  long_sleep: optional(flag, false),
  skein_dumps: optional(oneOf(...dump_choices), 'raw'),
  // The name of a temporary export, which must not replace the instance's regular export. If it is set, the
  // last element of the result is the export's directory.
  skein_export_name: nullable(name),
  // Lets an export from a doubtful replica replace a good one.
  skein_replace_good_export: optional(flag, false),
});

interface ExportParams extends LocalExport {
  /** The destination node, or the endpoints at which another cluster receives the disks. */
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
      'skein_dumps',
      'skein_replace_good_export',
      'compress',
      'x509_key_name',
      'destination_x509_ca',
    ],
  },
  parse(input) {
    const {
      instance_name,
      instance_uuid,
      mode,
      skein_dumps,
      skein_export_name,
      skein_replace_good_export: replace_good,
      ...most
    } = parse(input);
    const others = { ...most, replace_good, dumps: skein_dumps, export_name: skein_export_name };
    const wrong = skein_export_name === null ? null : checkInstanceName(skein_export_name);
    if (wrong !== null) throw wrongInput(`skein_export_name: ${wrong}`);
    if (others.long_sleep && !others.shutdown)
      throw wrongInput('long_sleep cannot be used when shutdown is false');
    checkZeroing(others);
    const { target_node, target_node_uuid, x509_key_name, destination_x509_ca, ...rest } = others;
    const instance = refOf('instance_name', instance_name, instance_uuid);
    if (mode === 'remote') {
      if (skein_dumps === 'script' || skein_export_name !== null)
        throw wrongInput('skein_dumps and skein_export_name are valid only in mode local');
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
      ...(given.export_name === null ? [] : [{ name: `instance/${given.export_name}`, exclusive: true }]),
      ...(target === undefined ? [] : [nodeLock(target, false)]),
    ];
  },
  effectOnGuest: ({ shutdown, remove_instance }) => (shutdown || remove_instance ? 'power' : 'none'),
  /**
   * Returns Ganeti's result format: a success flag for the whole export, and a list with one for each disk.
   */
  async run(ctx: RunContext, { target, ...given }) {
    if (typeof target !== 'string') {
      const instance = findInstance(ctx.state, given.instance);
      if (instance && hasFilters(ctx.state, instance))
        await ctx.log(
          'security groups and source checks are not sent to the other cluster; set them there',
          'warning',
        );
      await warnOfDoubtfulCopy(
        ctx,
        'the copy for the other cluster',
        doubtOf(ctx.state, instance),
        given.instance,
      );
      return [true, (await sendElsewhere(ctx, given, target)).disks.map(() => true)];
    }
    const { facts, dir } = await exportToNode(ctx, given, target);
    return [true, facts.disks.map(() => true), ...(given.export_name === null ? [] : [dir])];
  },
};
