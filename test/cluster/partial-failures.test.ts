/** Guests leave a host that is alive, but cannot start them or has lost their network. */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { switchNamespace } from '../../cli/lab/network.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { allMembers, cli, cliOk, keeperPid, suiteLab, waitUntil } from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';

describe('partial failures', { skip: process.getuid?.() !== 0 && 'needs root', timeout: 600_000 }, () => {
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default', own_address_only: false });
  const ok = (line) => cliOk(lab(), 'n1', line.split(' '));
  const on = (node, script) =>
    runTool(['nsenter', `--target=${keeperPid(lab(), node)}`, '--mount', '--net', 'sh', '-euc', script]);
  const onSwitch = (line) => runTool(['ip', '-n', switchNamespace(lab().record), ...line.split(' ')]);
  const field = async (name, column) => (await ok(`instance list --no-headers -o ${column} ${name}`)).trim();
  const verify = async () => {
    const { stdout, stderr } = await cli(lab(), 'n1', ['cluster', 'verify']);
    return stdout + stderr;
  };
  const repairsOf = async (name) =>
    [
      ...(await ok('job list --no-headers -o status,summary')).matchAll(
        /success +INSTANCE_(MIGRATE|FAILOVER)\((\w+)\)/g,
      ),
    ]
      .filter((match) => match[2] === name)
      .map((match) => match[1]);

  async function add(name, options) {
    await ok(`instance add -o noop --no-install --no-start ${options} ${name}`);
    await ok(`instance startup ${name}`);
    return runsOnce(lab(), 'n1', name);
  }
  const remove = (...names) =>
    Promise.all(names.map((name) => ok(`instance remove -f --shutdown-timeout 0 ${name}`)));
  const inSync = (name) =>
    waitUntil(async () => (await field(name, 'mirror')) === 'in sync', `${name} to be in sync`);
  const runsOn = (name, nodes, timeout_ms = 90_000) =>
    waitUntil(
      async () => {
        const found = guestProcesses(lab(), name);
        const is_there = found.length === 1 && nodes.includes(found[0].node);
        return is_there && (await field(name, 'status,pnode')).match(new RegExp(`running +${found[0].node}`));
      },
      `${name} to run on ${nodes}`,
      timeout_ms,
    );

  before(async () => {
    for (const name of ['guests', 'wrong', 'storage']) await onSwitch(`link add ${name} up type bridge`);
    const namespace = switchNamespace(lab().record);
    for (const { name, index } of lab().nodes) {
      await on(
        name,
        `ip link add up1 type veth peer name guest${index} netns ${namespace}
        ip link add br1 up type bridge; ip link set up1 up master br1
        ip link add up2 up type veth peer name storage${index} netns ${namespace}
        ip address add 10.78.0.${index}/24 dev up2`,
      );
      await onSwitch(`link set guest${index} up master ${index === 3 ? 'wrong' : 'guests'}`);
      await onSwitch(`link set storage${index} up master storage`);
    }
    for (const { name, index } of lab().nodes)
      await ok(`node modify --force --secondary-ip 10.78.0.${index} ${name}`);
  });

  test('a bridge that has never reached the others gives a warning, which a tag turns off', async () => {
    const { pid } = await add('apart', '-t diskless -B memory=16m --net 0:link=br1 -n n3');
    const warning = /WARNING.*n3.*bridge "br1" does not reach n1 and n2/;
    await waitUntil(async () => warning.test(await verify()), 'the warning');
    await ok('tag add node n3 skein:no-bridge-check:br1');
    await waitUntil(async () => !/br1|no effect/.test(await verify()), 'the warning to end');
    assert.deepEqual(await repairsOf('apart'), []);
    assert.equal((await runsOnce(lab(), 'n1', 'apart')).pid, pid);
    await onSwitch('link set guest3 master guests');
    await ok('tag remove node n3 skein:no-bridge-check:br1');
    await remove('apart');
  });

  test('a mirrored guest that its host fails to launch starts on its secondary', async () => {
    const { pid } = await add('db', '-t mirror -s 16m -B memory=16m --net 0:link=br1 -n n2:n3');
    await inSync('db');
    // Break /dev/net/tun, which none of the checks before a start opens.
    await on('n2', 'mount --bind /dev/null /dev/net/tun');
    process.kill(pid, 'SIGKILL');
    await runsOn('db', ['n3'], 60_000);
    await on('n2', 'umount /dev/net/tun');
    await inSync('db');
  });

  test('a guest migrates off a host whose uplink has been put into another VLAN', async () => {
    assert.doesNotMatch(await verify(), /br1/);
    await onSwitch('link set guest3 master wrong');
    await runsOn('db', ['n2']);
    await waitUntil(async () => (await repairsOf('db')).length === 2, 'the end of the job');
    assert.deepEqual(await repairsOf('db'), ['FAILOVER', 'MIGRATE']);
    await onSwitch('link set guest3 master guests');
    await inSync('db');
  });

  test('guests leave a host that only its second network keeps alive, unless their own bridge works', async () => {
    const { pid } = await runsOnce(lab(), 'n1', 'db');
    await add('web', '-t diskless -B memory=16m --net 0:link=br0 -n n2');
    await add('fixed', '-t diskless -B memory=16m,always_failover=true --net 0:link=br0 -n n2');
    await on('n2', 'ip link set up0 down');
    await Promise.all([runsOn('web', ['n1', 'n3']), runsOn('fixed', ['n1', 'n3'])]);
    assert.equal((await runsOnce(lab(), 'n1', 'db')).pid, pid);
    assert.match(await ok('node list --no-headers -o condition n2'), /^(?!lost)/);
    await waitUntil(async () => (await repairsOf('fixed')).join() === 'FAILOVER', 'the failover to end');
    await on('n2', 'ip link set up0 up');
    await remove('web', 'fixed');
  });

  test('a guest migrates off a host whose uplink has lost its MTU', async () => {
    await add('large', '-t diskless -B memory=16m --net 0:link=br1 -n n3');
    await on('n3', 'ip link set up1 mtu 1000');
    await runsOn('large', ['n1', 'n2']);
    await on('n3', 'ip link set up1 mtu 1500');
    await remove('large');
  });

  test('a guest starts elsewhere if its host boots without its bridge', async () => {
    await on('n2', 'ip link del br1');
    await labPowerOff(lab(), 'n2');
    await labPowerOn(lab(), 'n2');
    await runsOn('db', ['n3']);
    await allMembers(lab(), 'n1');
    assert.match(await ok('instance why db'), /n2 has rebooted|is in boot/);
  });
});
