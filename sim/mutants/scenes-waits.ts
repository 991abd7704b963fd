/**
 * Scenes (scripted tests) of two bounded waits: a caller's wait for a new leader to start its work, and the
 * wait of the host's supervisor process (the keeper) for an agent that gets no CPU time.
 */
import assert from 'node:assert/strict';
import { agent_timeout_ms } from '../../src/keeper/fence-action.ts';
import { most_excused_ms, ProcessorWait } from '../../src/keeper/processor-wait.ts';
import { callNewLeader } from '../../src/node/cluster/leader/testing/new-leader.ts';
import type { Scenes } from './scene.ts';

/**
 * Returns the time after which the keeper replaces an unresponsive agent that spends the first `starved_ms`
 * waiting for a CPU.
 */
function replacedAfterMs(waited_before_ms: number, starved_ms: number): number {
  let now_ms = 0;
  const wait = new ProcessorWait(() => waited_before_ms + Math.min(now_ms, starved_ms));
  wait.heard();
  do now_ms = agent_timeout_ms + wait.excused_ms;
  while (wait.extend());
  return now_ms;
}

export const wait_scenes: Scenes = {
  'a leader that cannot commit sends its callers elsewhere': async () => {
    const { env, seen } = callNewLeader();
    await env.advance(1_000);
    assert.equal(seen.answer, 'not-leader');
  },

  'a new leader answers a call that arrived before its duties began': async (seed) => {
    const { env, seen } = callNewLeader();
    await env.advance(1 + (seed % 400));
    seen.duties = { propose: async () => 'committed' };
    await env.advance(500);
    assert.equal(seen.answer, 'committed');
  },

  'a starved agent gets as much time as it has waited': (seed) => {
    const starved_ms = 1_000 + (seed % 30_000);
    const missed_ms = agent_timeout_ms + starved_ms - replacedAfterMs(0, starved_ms);
    assert.ok(missed_ms >= 0 && missed_ms < 100, `it was replaced ${missed_ms} ms early`);
  },

  'a hung agent is replaced on time, however long it has waited before': (seed) => {
    assert.equal(replacedAfterMs(1_000 + (seed % 30_000), 0), agent_timeout_ms);
  },

  'an agent that never gets a processor is replaced in the end': () => {
    assert.equal(replacedAfterMs(0, 10 * most_excused_ms), agent_timeout_ms + most_excused_ms);
  },
};
