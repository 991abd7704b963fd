/** Commands that are given just after a host has died leave its mirrored guest able to run elsewhere. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { allMembers, cli, cliOk, leaderOf, othersThan, rowOf, waitUntil, withLab } from './support.ts';
import { countOnConsole } from './support-guest.ts';
import { addMirrored, inSync, instance } from './support-mirror.ts';

test('a guest comes back with its data after grow-disk and shutdown on its dead host', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const via = await leaderOf(lab);
  const [first, second] = othersThan(lab, via);
  const words = (line) => `instance ${line}`.split(' ');
  const count = async () => (await countOnConsole(lab, via, instance, 1))[0];
  await addMirrored(lab, via, first, second);
  await inSync(lab, via);

  const before = await count();
  await labPowerOff(lab, first);
  assert.equal((await cli(lab, via, words(`grow-disk ${instance} 0 16m`))).code, 1);
  await waitUntil(async () => {
    const { pnode, status } = await rowOf(lab, via, 'instance', instance);
    return pnode === second && status === 'running';
  }, 'the failover');
  assert.ok((await count()) > before);

  await labPowerOn(lab, first);
  await allMembers(lab, via);
  await inSync(lab, via);
  const later = await count();
  await labPowerOff(lab, second);
  await cliOk(lab, via, words(`shutdown ${instance}`));
  await cliOk(lab, via, words(`failover -f ${instance}`));
  await cliOk(lab, via, words(`startup ${instance}`));
  assert.ok((await count()) > later);
});
