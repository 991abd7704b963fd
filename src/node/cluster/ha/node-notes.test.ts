import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../config/defaults.ts';
import { accept, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createEventLog } from '../../services/api/events.ts';
import { createHaLoop } from './ha-loop.ts';

/**
 * Runs the HA loop of a leader.
 * @param hangs If true, proposals of `nodes-noted` never complete.
 */
function lead(hangs = false) {
  const env = createTestEnv();
  const state = stateWith(...three_nodes);
  const node = () => state.get('nodes', 'node-2')!;
  const events = createEventLog(String, { nodes: [node()], instances: [], disks: [], jobs: [] });
  const told: string[] = [];
  events.follow(0, ({ text }) => told.push(text.split(':')[0]!));
  const proposed: string[] = [];
  let cut_ms: number | null = null;
  const heard = () =>
    new Map(
      state.list('nodes').map(({ uuid, boot }) => {
        const heard_at_ms = (uuid === 'node-2' ? cut_ms : null) ?? env.now_ms();
        return [uuid, { ...default_ha, uuid, boot, heard_at_ms }];
      }),
    );
  createHaLoop({
    env,
    machine: { state },
    self_member: 1,
    self_boot: 1,
    term: 1,
    since_ms: env.now_ms(),
    isPowered: assert.fail,
    powerOff: assert.fail,
    clocksOff: () => new Map(),
    votesAlone: () => false,
    granter: { bar: () => () => undefined, heard, live: () => new Map() },
    async propose(command) {
      proposed.push(command.type);
      if (hangs && command.type === 'nodes-noted') await new Promise(() => undefined);
      const value = accept(state, command);
      events.add(state.index, 0, { table: 'nodes', key: 'node-2', value: node() });
      return { index: state.index, value };
    },
  });
  async function cutFor(duration_ms: number): Promise<void> {
    cut_ms = env.now_ms();
    await env.advance(duration_ms);
    cut_ms = null;
    await env.advance(1_000);
  }
  const setLevel = (feature_level: number) =>
    accept(state, { type: 'cluster-set', time: 1, changes: { feature_level } });
  setLevel(2);
  return { node, told, proposed, cutFor, setLevel };
}

test('each state of a node that is lost and returns is an event, and counted; feature level 1 has none of it', async () => {
  const { node, told, proposed, cutFor, setLevel } = lead();
  await cutFor(70_000);
  assert.deepEqual(told, ['suspect', 'lost', 'repaired', 'returning', 'heard']);
  assert.deepEqual([node().noted?.suspect_count, node().noted?.repaired_count], [1, 1]);
  setLevel(1);
  await cutFor(9_000);
  assert.deepEqual([node().noted, proposed.length], [undefined, 5]);
});

test('a link that flaps costs two entries a minute', async () => {
  const { told, proposed, cutFor } = lead();
  for (let flap = 0; flap < 12; flap++) await cutFor(9_000);
  assert.deepEqual([told, proposed.length], [['suspect', 'heard', 'suspect', 'heard'], 4]);
});

test('a loss waits for no note', async () => {
  const { proposed, cutFor } = lead(true);
  await cutFor(26_000);
  assert.deepEqual(proposed, ['nodes-noted', 'node-health', 'node-health']);
});
