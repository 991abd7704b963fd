/**
 * Removes the exports of an instance from every reachable node. The instance itself does not have to exist
 * any more.
 */

import { checkInstanceName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser, wrongInput } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, findInstance, instance_ref, refOf } from '../common/lookup.ts';
import { awaitReport } from './export-to-node.ts';

const parse = parser({ ...instance_ref });

export const backupRemove: Opcode<string> = {
  id: 'OP_BACKUP_REMOVE',
  version: 1,
  rights: { kind: 'instance', verb: 'export' },
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return refOf('instance_name', instance_name, instance_uuid);
  },
  summary: (given) => summary('OP_BACKUP_REMOVE', given),
  // The instance lock keeps other jobs from writing an export or importing from it during the removal.
  locks: (given, state) => [
    cluster_shared,
    { name: `instance/${findInstance(state, given)?.name ?? given}`, exclusive: true },
  ],
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { name, nodes } = await ctx.learn('nodes', () => {
      const found = findInstance(ctx.state, given)?.name ?? given;
      const wrong = checkInstanceName(found);
      if (wrong !== null) throw wrongInput(`OP_BACKUP_REMOVE: ${wrong}`);
      const asked = ctx.state.list('nodes').filter(({ offline }) => !offline);
      return { name: found, nodes: asked.map(({ uuid }) => uuid) };
    });
    ctx.intend(toDelete(name, `delete the export of ${name} from every node that has one`));
    const removed = await Promise.all(
      nodes.map((node, at) =>
        ctx.step(`remove-${at}`, node, 'backup.remove', { name }, { tolerate_lost: true }),
      ),
    );
    for (const [at, node] of nodes.entries())
      if (removed[at]?.was_there) await awaitReport(ctx, node, name, false);
    // The result is null, as in Ganeti, so only the log can say what was removed.
    for (const [at, node] of nodes.entries()) {
      const node_name = ctx.state.get('nodes', node)?.name ?? node;
      if (removed[at]?.was_there) await ctx.log(`removed the export of ${name} from node ${node_name}`);
    }
    if (!removed.some((each: { readonly was_there: boolean } | null) => each?.was_there === true))
      await ctx.log(
        `no reachable node has an export of ${name}, so nothing was removed; see skein backup list`,
        'warning',
      );
    return null;
  },
};
