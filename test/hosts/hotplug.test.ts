/**
 * A real Linux guest gets and loses disks, NICs, vCPUs and memory while it runs, and keeps them when it
 * migrates.
 */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import {
  cli,
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  rowOf,
  submit,
  suiteLab,
  waitForJob,
  waitUntil,
} from '../cluster/support.ts';
import { consoleLog, countedOn, countOnConsole, runInGuest, runsOnce } from '../cluster/support-guest.ts';

const devices = 'echo $(ls /sys/block | grep "^[sv]d") $(ls /sys/class/net | grep eth)';
/** This guest has no udev, which would bring new vCPUs and memory online. */
const bring_online =
  'for f in /sys/devices/system/cpu/cpu*/online /sys/devices/system/memory/memory*/online; do echo 1 >$f; done 2>/dev/null';
const size = `${bring_online}; echo $(nproc) $(cat /sys/devices/system/memory/memory*/online | grep -c 1)`;

describe('hotplug', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let leader: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
  });

  function guest(name: string) {
    const argv = (line: string) => ['instance', ...line.split(' '), name];
    const options = { timeout_ms: 3 * patience_ms };
    const run = (line: string) => cliOk(lab, leader, argv(line), options);
    const withConsole = async (error: Error): Promise<never> => {
      const { node } = await runsOnce(lab, leader, name);
      assert.fail(`${error.message}; the console ends with:\n${consoleLog(lab, node, name).slice(-3000)}`);
    };
    const shell = async (command: string) =>
      (await runInGuest(lab, leader, name, command).catch(withConsole)).trim();
    return {
      run,
      shell,
      /** Returns the standard output and standard error of a command that must succeed. */
      async output(line: string) {
        const { code, stdout, stderr } = await cli(lab, leader, argv(line), options);
        assert.equal(code, 0, stderr);
        return stdout + stderr;
      },
      async create(hvparams: string) {
        const [node] = othersThan(lab, leader);
        await run(
          `add -t sharedfile -s 64m -o skein-busybox+default -B memory=256m -n ${node} -H ${hvparams}`,
        );
        await countOnConsole(lab, leader, name, 1);
      },
      /** The guest notices a change a moment after the job has ended. */
      async sees(command: string, expected: string) {
        let seen = '';
        const matches = async () => {
          seen = await shell(command);
          return seen.split(/\s+/).join(' ').includes(`[${expected}]`);
        };
        command = `echo "[$(${command})]"`;
        await waitUntil(matches, expected, patience_ms / 2, 300).catch(async () =>
          assert.fail(`the guest sees ${seen}, not ${expected}:\n${await shell('dmesg | tail -30')}`),
        );
      },
      async migrate() {
        const [target = ''] = othersThan(lab, leader, (await runsOnce(lab, leader, name)).node);
        await run(`migrate -f -n ${target}`);
        await countOnConsole(lab, leader, name, 1);
        countedOn(lab, target, name);
        return target;
      },
      reports: (vcpus: number, memory_mib: number) =>
        waitUntil(async () => {
          const { oper_vcpus, oper_ram } = await rowOf(lab, leader, 'instance', name);
          return oper_vcpus === vcpus && oper_ram === memory_mib;
        }, `${name} to be listed with ${vcpus} vCPUs and ${memory_mib} MiB`),
    };
  }

  test('on q35: a disk, a NIC, vCPUs and memory', async () => {
    const { create, run, output, shell, sees, migrate, reports } = guest('web1');
    await create('machine_version=q35,max_vcpus=4,max_memory=1g');
    await run('modify --disk add:size=16m --net add');
    await sees(devices, 'vda vdb eth0 eth1');
    await shell('echo precious >/dev/vdb; sync');

    const grown = await output('modify -B vcpus=2,maxmem=512m');
    assert.match(grown, /web1 now has 2 vCPUs.*web1 now has 512 MiB/s);
    assert.doesNotMatch(grown, /next start/);
    await sees(size, '2 4');
    await reports(2, 512);
    // This is more than the guest booted with, so it is partly in the new module.
    const fill = 'mount -t tmpfs -o size=300m none /mnt; dd if=/dev/zero of=/mnt/fill bs=1M count=260';
    await shell(`${fill}; echo last >>/mnt/fill`);

    const node = await migrate();
    await sees(devices, 'vda vdb eth0 eth1');
    await sees(size, '2 4');
    await sees('echo $(taskset 2 tail -c 5 /mnt/fill) $(head -c 8 /dev/vdb); umount /mnt', 'last precious');
    await reports(2, 512);

    const more = { beparams: { vcpus: 3, maxmem: 640 }, runtime_mem: 600 };
    const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web1', ...more };
    const [job] = await submit(lab, leader, [{ ops: [op] }]);
    await killAgent(lab, node);
    const { status, ops } = await waitForJob(lab, leader, job!);
    assert.equal(status, 'success', JSON.stringify(ops[0]?.result));
    await sees(size, '3 5');
    await reports(3, 600);

    const waiting = await output('modify -B vcpus=5,maxmem=512m');
    assert.match(waiting, /has 3 vCPUs and gets 5 vCPUs at its next start .*max_vcpus=4/);
    assert.match(waiting, /has 640 MiB of memory and gets 512 MiB of memory at its next start/);

    await run('modify --disk 1:remove --net 0:remove');
    await sees(devices, 'vda eth1');
    await migrate();
    await sees(devices, 'vda eth1');
    await sees(size, '3 5');
    await run('remove -f --shutdown-timeout 0');
  });

  test('SCSI disks, and a NIC on a bridge that was empty at boot', async () => {
    const { create, run, shell, sees, migrate } = guest('db1');
    await create('machine_version=q35,disk_type=scsi-hd,scsi_controller_type=virtio-scsi-pci --no-nics');
    await run('modify --disk add:size=16m --disk add:size=32m --net add');
    await sees(devices, 'sda sdb sdc eth0');
    const third = '/dev/$(ls /sys/bus/scsi/devices/*:0:2:0/block)';
    await shell(`echo third >${third}; sync`);
    await run('modify --disk 1:remove');
    const ids = 'echo $(ls /sys/class/scsi_disk | cut -d: -f3)';
    await sees(ids, '0 2');
    await migrate();
    await sees(`echo 3 >/proc/sys/vm/drop_caches; head -c 5 ${third}`, 'third');
    await run('modify --disk add:size=16m');
    // With the free ID 1, the new disk would rename the one after it at the next boot.
    await sees(ids, '0 2 3');
    await run('remove -f --shutdown-timeout 0');
  });
});
