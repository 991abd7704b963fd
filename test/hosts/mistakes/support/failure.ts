/** Powers off the guests' host, and compares the outcome with the prediction of `ha what-if`. */
import assert from 'node:assert/strict';
import { labPowerOff } from '../../../../cli/lab/faults.ts';
import type { WhatIf } from '../../../../src/node/services/api/plan-types.ts';
import { patience_ms, rowOf, waitUntil } from '../../../cluster/support.ts';
import { guestProcesses } from '../../../cluster/support-guest.ts';
import type { Alerts } from './alerts.ts';
import type { Mistake } from './mistake.ts';
import { dying, faulty, healthy, type Scene } from './scene.ts';

export const poll_ms = 500;

export const whatIf = ({ lab }: Scene): Promise<WhatIf> =>
  lab.node(healthy).call('ha.what-if', { node: dying });

export const isChecked = ({ checks = [] }: WhatIf): boolean => checks.every(({ age_s }) => age_s !== null);

/** Whether a failover of the instance has failed, or none was begun. */
async function hasNoHope({ lab }: Scene, name: string, uuid: string): Promise<boolean> {
  const { data } = await lab
    .node(healthy)
    .call('query2', { what: 'job', fields: ['status', 'summary'], filter: null });
  const failover = new RegExp(`INSTANCE_FAILOVER\\((${name}|${uuid})\\)`);
  const attempts = data.filter((row) => failover.test(String(row[1]?.[1])));
  return attempts.length === 0 || attempts.some((row) => row[0]?.[1] === 'error');
}

/** Resolves with the node on which the guest runs again, or with `down`. */
function outcomeOf(scene: Scene, alerts: Alerts, name: string, is_promised: boolean): Promise<string> {
  async function look(): Promise<string | null> {
    const { status, uuid } = await rowOf(scene.lab, healthy, 'instance', name);
    const [guest] = guestProcesses(scene.lab, name);
    if (guest) return status === 'running' && !guest.held ? guest.node : null;
    if (is_promised || alerts.get(`instance-down/${name}`)?.status !== 'firing') return null;
    return (await hasNoHope(scene, name, String(uuid))) ? 'down' : null;
  }
  return waitUntil(
    look,
    `${name} to ${is_promised ? 'restart as promised' : 'be reported as down'}`,
    2 * patience_ms,
    poll_ms,
  );
}

/**
 * Returns whether the test adds the guest `free`. That guest could fail over to either host, so it must avoid
 * the faulty one.
 */
export const hasFreeGuest = ({ fate, mirrored }: Mistake): boolean => fate !== 'restarts' && !mirrored;

export async function checkFailure(
  scene: Scene,
  alerts: Alerts,
  mistake: Mistake,
  said: WhatIf,
): Promise<void> {
  await labPowerOff(scene.lab, dying);
  const predicted: Record<string, string> = Object.fromEntries([
    ...said.restarted.map(({ name, to }) => [name, to]),
    ...said.stay_down.map(({ name }) => [name, 'down']),
  ]);
  const happened: Record<string, string> = {};
  for (const [name, to] of Object.entries(predicted))
    happened[name] = await outcomeOf(scene, alerts, name, to !== 'down');
  assert.deepEqual(happened, predicted);
  assert.deepEqual(happened, {
    bound: mistake.fate === 'stays down' ? 'down' : faulty,
    ...(hasFreeGuest(mistake) && { free: healthy }),
  });
  if (mistake.fate === 'cut off')
    assert.match(said.restarted.find(({ name }) => name === 'bound')?.warning ?? 'no warning', mistake.cause);
}
