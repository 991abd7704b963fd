/**
 * The built-in control of BMCs in a lab on loopback addresses, with OpenIPMI's simulator and a stand-in for
 * Redfish.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { horizonMs } from '../../src/config/ha/failover-timeout.ts';
import {
  ipmi_password,
  lacks_programs,
  password,
  startIpmi,
  startRedfish,
  user,
} from '../../src/drivers/power/bmc/testing/bmcs.ts';
import { cli, cliOk, leaderOf, othersThan, rowOf, waitUntil, withLab } from './support.ts';
import { addGuest, runsOnce } from './support-guest.ts';

test('a BMC is set with one command, and lets a new leader fail over early', {
  skip: lacks_programs,
}, async (t) => {
  const [lab, ipmi, redfish] = await Promise.all([
    withLab(t, { hypervisor: 'kvm', namespaces: false, lease: 'default' }),
    startIpmi(t),
    startRedfish(t),
  ]);
  const first = await leaderOf(lab);
  const [second = '', third = ''] = othersThan(lab, first);
  const run = (line: string) => cliOk(lab, third, line.split(' '));
  async function set(node: string, address: string, secret: string, ...more: string[]): Promise<string> {
    const args = ['node', 'bmc', 'set', node, address, '--user', user, ...more];
    const { stdout, stderr } = await cli(lab, third, args, { input: `${secret}\n` });
    t.diagnostic(`${stdout}${stderr}`.trim());
    return `${stdout}${stderr}`;
  }
  const by_ipmi = `ipmi://127.0.0.1:${ipmi.port}`;
  const by_redfish = `redfish://127.0.0.1:${redfish.port}`;

  assert.match(await set(first, by_ipmi, 'not-it'), /refused the password/);
  assert.match(await set(first, by_ipmi, ipmi_password), /^Set the BMC .* the host is on\.\n$/);
  assert.match(await set(second, by_ipmi, ipmi_password), new RegExp(`already the BMC of node ${first}`));
  assert.match(await set(second, by_redfish, password), /is not trusted[\s\S]*--fingerprint /);
  redfish.power = 'Off';
  assert.match(
    await set(second, by_redfish, password, '--certificate', redfish.cert),
    /is not known to be off/,
  );
  redfish.power = 'On';
  assert.match(
    await set(second, by_redfish, password, '--certificate', redfish.cert),
    /^Set the BMC .* on\.\n$/,
  );
  assert.equal(await run(`node power status --no-headers --separator = ${first}`), `${first}=powered\n`);
  assert.match(await run(`node health ${second}`), /System=WARNING/);
  await run(`node power cycle -f ${second}`);
  assert.deepEqual(redfish.resets, ['ForceOff', 'On']);

  await addGuest(lab, third, 'web', first);
  await runsOnce(lab, third, 'web');
  const { ha } = (await lab.node(third).call('config.get', {})).cluster;
  await labPowerOff(lab, first);
  ipmi.setPower(false);
  const off_ms = performance.now();
  await waitUntil(async () => {
    const row = await rowOf(lab, third, 'instance', 'web').catch(() => null);
    return row?.status === 'running' && row.pnode !== first;
  }, 'the guest to run elsewhere');
  t.diagnostic(
    `it ran again after ${Math.round(performance.now() - off_ms)} ms; the timeout is ${horizonMs(ha, ha)} ms`,
  );
  // The history names the BMC's evidence only if it arrived before the failover timeout.
  assert.match(await run('ha history'), /ipmi:\/\/127\.0\.0\.1:\d+ reports that n\d is powered off/);

  const { failures } = await lab.node(third).call('alert.list', {});
  assert.deepEqual(
    failures.map(({ kind }) => kind).filter((kind) => /^(node|instance|redundancy)-/.test(kind)),
    ['node-lost'],
  );
  t.diagnostic(await run('alert list'));
  t.diagnostic((await cli(lab, third, ['cluster', 'verify'])).stdout);

  await run(`node power on ${first}`);
  assert.equal(ipmi.isOn(), true);
  const secrets = [ipmi_password, password, JSON.stringify(password).slice(1, -1), 'not-it'];
  const search = spawnSync('grep', ['-rlF', '-D', 'skip', '--exclude=*disk*', '-f', '-', lab.dir], {
    input: secrets.join('\n'),
    encoding: 'utf8',
  });
  assert.deepEqual([search.status, search.stdout], [1, '']);
  assert.match(await run('audit'), /node\.bmc-set +n\d +- +success/);
  await run(`node bmc remove ${second}`);
  assert.equal((await rowOf(lab, third, 'node', second)).bmc, '');
});
