/**
 * Ganeti's OP_NODE_POWERCYCLE: a node reboots its own host immediately, regardless of what runs there. It is
 * a last resort for a host that still responds. A host that does not respond is power-cycled through its
 * out-of-band program (OP_OOB_COMMAND).
 *
 * The job does not lock the node, or it would wait for the very job that hangs there. The node's guests end
 * with the reboot, and are restarted as after any other reboot (docs/internals/fencing.md).
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, needNode, node_ref, refOf } from '../common/lookup.ts';

const parse = parser({ ...node_ref, force: optional(flag, false) });

interface PowercycleParams {
  readonly node: string;
  /** Reboots the node even if it is the leader. */
  readonly force: boolean;
}

export const nodePowercycle: Opcode<PowercycleParams> = {
  id: 'OP_NODE_POWERCYCLE',
  version: 1,
  rights: { kind: 'node', verb: 'power', params: ['force'] },
  parse(input) {
    const { node_name, node_uuid, force } = parse(input);
    return { node: refOf('node_name', node_name, node_uuid), force };
  },
  summary: (given) => summary('OP_NODE_POWERCYCLE', given.node),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const { uuid, name, boot } = await ctx.learn('node', () => findTarget(ctx, given));
    ctx.intend((preview) => {
      const running = ctx.ports.live(uuid)?.guests.map((guest) => guest.name) ?? [];
      const ends = running.length > 0 ? `, which ends its guests: ${running.join(', ')}` : '';
      preview.add({ kind: 'reboot', instance: null, text: `reset node ${name}${ends}` });
    });
    // The request names the boot that must end. If a new leader repeats the step, the host sees that this
    // boot is over and does not reboot again.
    await ctx.step('reboot', uuid, 'node.reboot', { boot, hard: true }, { tolerate_lost: true });
    return `node ${name} reboots`;
  },
};

function findTarget(ctx: RunContext, { node, force }: PowercycleParams) {
  const { uuid, name, boot } = needNode(ctx.state, node);
  if (ctx.ports.leader() === uuid && !force)
    throw wrongInput(`node ${name} is the leader; first run skein raft transfer, or use --force`);
  if (ctx.ports.live(uuid) === undefined)
    throw new OpError(
      'OpPrereqError',
      `node ${name} is unreachable and cannot reboot itself; use skein node power cycle ${name}`,
      'wrong_state',
    );
  return { uuid, name, boot };
}
