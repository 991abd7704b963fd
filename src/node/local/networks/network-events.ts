/**
 * Records an event whenever this host has restored a part of its guests' networking. These events are not
 * part of the replicated state, so that a host can record them without a quorum. All connected nodes get a
 * copy, because users may follow the events on any node.
 */
import type { NetworkEvent, NetworkProblems } from '../../../drivers/network/problems.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Machine } from '../../base/store/machine.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { EventLog } from '../../services/api/events.ts';

/**
 * Events are collected for this long and then sent in one call, because a restart of the host's networking
 * affects all of its guests at once.
 */
const gather_ms = 200;
const max_per_call = 2_000;
const call_timeout_ms = 5_000;

export interface NetworkEventsDeps {
  readonly env: Pick<Env, 'after' | 'wall_s'>;
  readonly state: Machine['state'];
  readonly events: Pick<EventLog, 'note'>;
  readonly mesh: Pick<Mesh, 'handle' | 'call' | 'isUp'>;
  readonly node_uuid: string;
}

export function recordNetworkEvents(
  { env, state, events, mesh, node_uuid }: NetworkEventsDeps,
  problems: Pick<NetworkProblems, 'onEvent'>,
): void {
  let waiting: NetworkEvent[] = [];

  function note(node_name: string, { text, instance }: NetworkEvent): void {
    if (instance === undefined) events.note(state.index, env.wall_s(), 'node', node_name, text);
    else events.note(state.index, env.wall_s(), 'instance', instance, `${node_name} ${text}`);
  }

  function send(): void {
    const params = { events: waiting };
    waiting = [];
    for (const { uuid, member } of state.list('nodes'))
      if (uuid !== node_uuid && mesh.isUp(member))
        // Errors are ignored, because a node with an earlier release does not have this method. This host's
        // own events and log file are complete anyway.
        mesh.call(member, 'network.events', params, { timeout_ms: call_timeout_ms }).catch(() => undefined);
  }

  problems.onEvent((event) => {
    note(state.get('nodes', node_uuid)?.name ?? node_uuid, event);
    if (waiting.length === 0) env.after(gather_ms, send);
    if (waiting.length < max_per_call) waiting.push(event);
  });
  mesh.handle('network.events', async (from, params) => {
    const node = state.list('nodes').find(({ member }) => member === from);
    if (node !== undefined) for (const event of params.events.slice(0, max_per_call)) note(node.name, event);
    return null;
  });
}
