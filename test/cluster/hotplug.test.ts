/**
 * Tests hotplugging disks and NICs as seen from inside a real guest, including an agent that dies in the
 * middle.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { namespaceFile } from '../../cli/lab/layout.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import {
  cliOk,
  commandLine,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  submit,
  suiteLab,
  waitForJob,
} from './support.ts';
import { addGuest, countedOn, countOnConsole, runInGuest, runsOnce } from './support-guest.ts';

const instance = 'web1';

describe('hotplug', { timeout: 300_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let leader: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    await addGuest(lab, leader, instance, othersThan(lab, leader)[0]!);
  });

  const run = (...argv: readonly string[]) =>
    cliOk(lab, leader, ['instance', ...argv, instance], { timeout_ms: 2 * patience_ms });
  /** Waits inside the guest until it has these devices, because it notices a change with a short delay. */
  const sees = (expected: string) => {
    const seen = '$(cd /sys/block; echo vd*) $(cd /sys/class/net; echo eth*)';
    return runInGuest(lab, leader, instance, `until [ "${seen}" = "${expected}" ]; do sleep 0.2; done`);
  };

  test('disks and a NIC come, go along to another host, and go; what is left is there after the next start', async () => {
    await countOnConsole(lab, leader, instance, 1);
    const { pid, node } = await runsOnce(lab, leader, instance);
    await run('modify', '--disk', 'add:size=16m', '--disk', 'add:size=16m', '--net', 'add');
    await sees('vda vdb vdc eth0 eth1');
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);

    const [target = ''] = othersThan(lab, leader, node);
    await run('migrate', '-f', '-n', target);
    await sees('vda vdb vdc eth0 eth1');
    countedOn(lab, target, instance);

    // When the NIC moves to another bridge, the guest keeps the same device and its configuration.
    const network = `--net=${namespaceFile(lab.node(target).namespace!)}`;
    const ip = (...argv: readonly string[]) => runTool(['nsenter', network, 'ip', ...argv]);
    await ip('link', 'add', 'br-other', 'up', 'type', 'bridge');
    const nic = () =>
      runInGuest(
        lab,
        leader,
        instance,
        'cd /sys/class/net/eth1; cat ifindex; ip link set eth1 up; cat carrier',
      );
    const before = await nic();
    await run('modify', '--net', '1:modify,link=br-other');
    assert.equal(await nic(), before);
    const taps = JSON.parse(await ip('-j', 'link', 'show', 'master', 'br-other')) as unknown[];
    assert.equal(taps.length, 1);

    const gone = { disks: [['remove', 1, {}]], nics: [['remove', 0, {}]] };
    const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: instance, ...gone };
    const [job] = await submit(lab, leader, [{ ops: [op] }]);
    await killAgent(lab, target);
    const { status, ops } = await waitForJob(lab, leader, job!);
    assert.equal(status, 'success', JSON.stringify(ops[0]?.result));
    await sees('vda vdc eth1');
    assert.equal(readdirSync(join(lab.dir, 'shared', instance)).length, 2);

    await runInGuest(lab, leader, instance, 'echo precious >/dev/vdc; sync');
    await run('modify', '--disk', '1:detach');
    await sees('vda eth1');
    const uuid = await cliOk(lab, leader, ['disk', 'list', '--no-headers', '-o', 'uuid', '-F', 'detached']);
    await run('modify', '--disk', `attach:uuid=${uuid.trim()}`);
    await runInGuest(
      lab,
      leader,
      instance,
      'until head -c 8 /dev/vd[b-z] | grep precious; do sleep 0.2; done',
    );

    await run('reboot', '--type', 'full');
    const devices = commandLine((await runsOnce(lab, leader, instance)).pid)
      .join(' ')
      .match(/virtio-(blk|net)-pci/g);
    assert.deepEqual(devices, ['virtio-blk-pci', 'virtio-blk-pci', 'virtio-net-pci']);

    await run('shutdown', '--timeout', '0');
    await run('modify', '--disk', '1:detach');
    await cliOk(lab, leader, ['disk', 'remove', '-f', uuid.trim()]);
    assert.equal(readdirSync(join(lab.dir, 'shared', instance)).length, 1);
  });
});
