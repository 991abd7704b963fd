/**
 * Runs inside an emulated host with systemd, and uses Skein as an administrator does. The host has two NUMA
 * nodes, with CPUs 0-1 and 2-3, each one core with two threads. Argument: the root of a built checkout.
 */
import assert from 'node:assert/strict';
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { runCommand } from '../../../src/drivers/process/run-command.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { becomesBound, bindingOf, cgroupOf, check, guestMemory, patience_ms, read } from './numa-facts.ts';

const root = process.argv[2];
const unit = '/sys/fs/cgroup/system.slice/skeind.service';

async function run(...argv: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(argv, { timeout_ms: patience_ms, allow_failure: true });
  if (code !== 0) throw new Error(`${argv.join(' ')} failed: ${stdout}${stderr}`);
  return stdout.trim();
}

const skein = (words: string) => run(`${root}/bin/skein`, ...words.split(' '));
const property = (name: string) => run('systemctl', 'show', '--value', '--property', name, 'skeind');
const add = (words: string) =>
  skein(`instance add -t diskless --no-install --no-nics --ignore-ipolicy ${words}`);
const pidOf = (name: string) =>
  Number(read(globSync(`${unit}/skein-*/guest%2F${name}/cgroup.procs`)[0] ?? ''));
const eventually = (what: string, act: () => Promise<unknown>) =>
  waitFor(what, patience_ms, () => act().then(Boolean, () => false));

for (const dir of ['/var/lib', '/var/log', '/var/cache', '/srv'])
  await run('mount', '-t', 'tmpfs', 'none', dir);
mkdirSync('/run/units/skeind.service.d');
writeFileSync(
  '/run/units/skeind.service',
  read(`${root}/scripts/skeind.service`).replaceAll('/usr/local', `${root}`),
);
writeFileSync(
  '/run/units/skeind.service.d/test.conf',
  `[Unit]
DefaultDependencies=no
[Service]
Environment="SKEIND_OPTIONS=--name n1 --listen 127.0.0.1:1820 --rapi-listen none --election-ms 10000" SKEIN_WATCHDOG=none
Environment=PATH=${process.env['PATH']}
CPUAffinity=1-3
ExecStopPost=/bin/cp ${unit}/cgroup.subtree_control /run/controllers-after-stop
StandardOutput=append:/run/skeind.log
`,
);
await run('systemctl', 'start', 'skeind');
await waitFor('the socket of the agent', 2 * patience_ms, () => globSync('/run/skein/*.sock').length > 0);
await skein('cluster init --primary-ip 127.0.0.1 numa');

await check('unit', async () => {
  const keeper = Number(await property('MainPID'));
  assert.equal(cgroupOf(keeper), `${unit}/keeper`);
  assert.equal(bindingOf(keeper).cpus, '1-3');
});

await check('tags', async () => {
  await add('-B memory=128m web');
  await skein('instance start web');
  await add('-B memory=128m,vcpus=2 --tags skein:cpu:exclusive,skein:memory:exclusive db');
  await skein('instance start db');
  assert.deepEqual(bindingOf(pidOf('db')), { cpus: '2-3', mems: '1' });
  assert.deepEqual(guestMemory(pidOf('db')), { N1: 128, page_kib: 4 });
  assert.deepEqual(bindingOf(pidOf('web')), { cpus: '1', mems: '0-1' });
});

await check('too large', async () => {
  await assert.rejects(
    add('-B memory=128m,vcpus=3 --tags skein:cpu:exclusive wide'),
    /more than any NUMA node has/,
  );
});

await check('reload', async () => {
  await run('systemctl', 'reload', 'skeind');
  assert.equal(await property('ReloadResult'), 'success');
  await eventually('the assignment in instance info', async () =>
    /Exclusive CPUs:? +2-3\n +NUMA node:? +1\n/.test(await skein('instance info db')),
  );
  await skein('instance shutdown --timeout 0 db');
  await becomesBound(pidOf('web'), { cpus: '1-3', mems: '0-1' });
});

await check('keeper restart', async () => {
  const before = Number(await property('MainPID'));
  process.kill(before, 'SIGKILL');
  await eventually('a new keeper with cpusets', async () => {
    const keeper = Number(await property('MainPID'));
    return keeper !== before && cgroupOf(keeper) === `${unit}/keeper`;
  });
  assert.doesNotMatch(read('/run/skeind.log'), /"cpusets":"off/);
  assert.equal(read('/run/controllers-after-stop'), '');
});
if (process.exitCode) console.log(read('/run/skeind.log').slice(-6000));
