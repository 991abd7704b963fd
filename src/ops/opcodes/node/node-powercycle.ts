/**
 * Ganeti's OP_NODE_POWERCYCLE: a node reboots its own host at once, whatever runs there. It is for a host
 * that answers still and cannot be helped otherwise; one that does not is cycled by its out-of-band program
 * (OP_OOB_COMMAND).
 *
 * It takes no lock of the node, or it would wait for the very job that hangs there. Guests that run there end
 * with the host; who starts them again, and where, is decided as after any reboot
 * (docs/internals/fencing.md).
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, needNode, node_ref, refOf } from '../common/lookup.ts';

const parse = parser({ ...node_ref, force: optional(flag, false) });

interface PowercycleParams {
  readonly node: string;
  /** Even if it leads. */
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
    // Names the boot that is to end: asked again by the next leader, the host finds that it has ended.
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
