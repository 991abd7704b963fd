/**
 * Scenes (scripted tests) of guests that the host's supervisor process (the keeper) holds frozen. They cover
 * races that are too narrow for the cluster simulator. The real fencing code runs against a fake host that
 * each scene describes.
 */
import assert from 'node:assert/strict';
import type { GuestInfo, HypervisorDriver } from '../../src/drivers/hypervisor/types.ts';
import { afterProof, fenceAction } from '../../src/keeper/fence-action.ts';
import { holdAction, holdAtMs } from '../../src/keeper/hold-action.ts';
import { createGuestFencer, type FencerDeps } from '../../src/node/cluster/lease/guest-fencer.ts';
import { createGuestSweep } from '../../src/node/cluster/lease/guest-sweep.ts';
import { createTestEnv } from '../../src/runtime/testing/env.ts';
import type { Scenes } from './scene.ts';

const here = { node: 'n1', boot: 1, epoch: 1 };
const running: GuestInfo = {
  name: 'web',
  uuid: 'web',
  epoch: 1,
  state: 'running',
  memory_mib: 1,
  vcpus: 1,
  pid: 1,
};
const held: GuestInfo = { ...running, state: 'paused', held: true };

interface Host {
  readonly instance?: object;
  /** The guest as the agent listed it at the start of its check. `now` is what a second listing shows. */
  readonly listed: GuestInfo;
  readonly now?: GuestInfo;
  readonly is_paused_by_administrator?: boolean;
  readonly has_lease: boolean;
}

/**
 * Returns what the agent does to the guest in one pass of the lease guard, which pauses or resumes guests
 * according to the host's lease.
 */
async function actsOn({
  instance = { owner: here },
  listed,
  now = listed,
  ...host
}: Host): Promise<string[]> {
  const acts: string[] = [];
  const note = (act: string) => async () => acts.push(act) > 0;
  const env = createTestEnv();
  const driver = {
    list: async () => [now],
    stop: note('kill'),
    cleanup: async () => undefined,
    resume: note('resume'),
    isPausedByAdministrator: async () => host.is_paused_by_administrator,
  } as unknown as HypervisorDriver;
  const deps = {
    env,
    node_uuid: here.node,
    boot: here.boot,
    state: { get: (table: string) => (table === 'instances' ? { disks: [], ...instance } : undefined) },
    mayStart: () => (host.has_lease ? null : 'no lease'),
    isProtected: () => true,
    setPaused: async () => undefined,
    letGo: note('thaw'),
    changed: () => undefined,
  } as unknown as FencerDeps;
  const fencer = createGuestFencer(deps, createGuestSweep(env, { hypervisors: new Map() }));
  const found = [{ driver, guest: listed }];
  fencer.adoptPaused(found);
  await (host.has_lease ? fencer.resumeOurs(found) : fencer.pauseProtected(found, true));
  return acts;
}

export const hold_scenes: Scenes = {
  'an agent that wakes up after its lease spares a guest that was held meanwhile': async () => {
    assert.deepEqual(await actsOn({ listed: running, now: held, has_lease: false }), []);
    assert.deepEqual(await actsOn({ listed: running, has_lease: false }), ['kill']);
  },

  'a new agent resumes only the guests that no administrator has paused': async () => {
    const paused = { listed: { ...running, state: 'paused' }, has_lease: true } as const;
    assert.deepEqual(await actsOn({ ...paused, is_paused_by_administrator: true }), []);
    assert.deepEqual(await actsOn({ ...paused, is_paused_by_administrator: false }), ['resume']);
  },

  'the held target of a migration is thawed, and not resumed': async () => {
    const instance = { owner: { ...here, node: 'n2', epoch: 0 }, migration: here };
    assert.deepEqual(await actsOn({ instance, listed: held, has_lease: true }), ['thaw']);
  },

  'a frozen guest whose proof is withdrawn is neither killed, nor thawed by a lease alone': () => {
    const frozen = { name: 'web', protected: true, paused_proven: true, frozen: true, held: false };
    const guests = [{ ...frozen, ...afterProof(frozen, false, true) }];
    for (const deadline_ms of [1_000, 20_000]) {
      const { kill, thaw } = fenceAction(10_000, { deadline_ms, guard_slack_ms: 2_000 }, guests);
      assert.deepEqual([...kill, ...thaw], []);
    }
  },

  'a long grace period holds no guest before a working agent would have paused it': (seed) => {
    const lease = { deadline_ms: 10_000, guard_slack_ms: 5_000 + (seed % 20_000) };
    const guests = [{ name: 'web', protected: true, paused_proven: false, frozen: false, held: false }];
    assert.deepEqual(holdAction(6_500, holdAtMs(lease, 0), guests).hold, []);
    assert.deepEqual(holdAction(10_000, holdAtMs(lease, 0), guests).hold, ['web']);
  },
};
