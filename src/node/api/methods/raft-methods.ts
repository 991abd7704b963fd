/** API methods on the Raft group and on the events that its log produces. */
import * as z from 'zod';
import type { Node } from '../../../config/model.ts';
import type { Member } from '../../member-types.ts';
import { ApiFailure, type ApiHandler } from '../api-server.ts';
import { needNode, read_timeout_ms } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';
import { readState } from '../read-state.ts';

const transfer_schema = z.object({ to: z.string().optional() });
const events_schema = z.object({ since: z.number().int().nonnegative().optional() });

export function raftMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { leader } = member;
  const { methods, on } = methodTable();

  on('raft.status', no_params, () =>
    leader.call('lead.standings', {}, { timeout_ms: read_timeout_ms, repeat: true }),
  );

  on('raft.transfer', transfer_schema, async ({ to }) => {
    await readState(member, false);
    const node = to === undefined ? undefined : needNode(member, to);
    if (node) checkNewLeader(member, node);
    await leader.call(
      'lead.transfer',
      { to: node?.member ?? null },
      { timeout_ms: read_timeout_ms, repeat: false },
    );
    return null;
  });

  on('events', events_schema, ({ since }, ctx) => {
    return new Promise((resolve) => {
      const stop = member.events.follow(since ?? 0, (event) => ctx.event(event));
      ctx.signal.addEventListener('abort', () => {
        stop();
        resolve(null);
      });
    });
  });

  return methods;
}

/** Refuses what consensus would, in the operator's words. */
function checkNewLeader(member: Member, node: Node): void {
  const { leader, configuration } = member.replica.status();
  const refuse = (why: string) => {
    throw new ApiFailure('refused', `node ${node.name} ${why}`, 'skein node list -o name,role,voter');
  };
  if (node.member === leader) refuse('is already the leader');
  if (!configuration.voters.includes(node.member))
    refuse('is not a voter, and only a voter can become the leader');
}
