/**
 * The built-in control of BMCs in a lab on loopback addresses, with OpenIPMI's simulator and a stand-in for
 * Redfish.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { machineIdFile } from '../../cli/lab/record.ts';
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

test('a wrong BMC and a failed part are refused or reported, by alerts and by the burn-in', {
  skip: lacks_programs,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', namespaces: false });
  const first = await leaderOf(lab);
  const [second = '', third = ''] = othersThan(lab, first);
  const uuidOf = (name: string) => readFileSync(machineIdFile(lab.node(name)), 'utf8').trim();
  // IPMI sends the bytes of a GUID in reverse.
  const guid = Buffer.from(uuidOf(first).replaceAll('-', ''), 'hex').reverse().toString('hex');
  const sensors = [{ name: 'PS2 Status', type: 8, offsets: [0, 1] }];
  const [ipmi, redfish] = await Promise.all([startIpmi(t, { guid, sensors }), startRedfish(t)]);
  async function say(line: string, input = ''): Promise<string> {
    const { stdout, stderr } = await cli(lab, first, line.split(' '), { input });
    t.diagnostic(`${line}\n${stdout}${stderr}`.trim());
    return `${stdout}${stderr}`;
  }
  const setIpmi = (node: string) =>
    say(`node bmc set ${node} ipmi://127.0.0.1:${ipmi.port} --user ${user}`, `${ipmi_password}\n`);
  const setRedfish = (more = '') =>
    say(
      `node bmc set ${second} redfish://127.0.0.1:${redfish.port} --user ${user} --certificate ${redfish.cert}${more}`,
      `${password}\n`,
    );
  const alerts = (wanted: readonly string[]) =>
    waitUntil(
      async () => {
        const { failures } = await lab.node(first).call('alert.list', {});
        const kinds = failures.map(({ kind }) => kind).filter((kind) => /^(bmc|hardware)-/.test(kind));
        return kinds.sort().join() === wanted.join();
      },
      `the alerts [${wanted}]`,
      180_000,
    );

  assert.match(await setIpmi(third), new RegExp(`belongs to the host of node ${first}`));
  assert.match(await setIpmi(first), /It has the identity of that host/);
  const healthy = { Status: { Health: 'OK' } };
  redfish.system = { ...healthy, UUID: '9f3a1c52-7be4-4d08-a6c1-25e0d9b7f481' };
  assert.match(await setRedfish(), /it reports the machine 9f3a1c52[\s\S]*--accept-identity/);
  assert.match(await setRedfish(' --accept-identity'), /cannot confirm that it belongs to that host/);
  assert.match(await say(`node power status ${second}`), / powered/);

  // Somebody gives the BMC of the third host the address of this one.
  redfish.system = { ...healthy, UUID: uuidOf(third) };
  const wrong = new RegExp(`belongs to the host of node ${third}`);
  assert.match(await say(`node power cycle -f ${second}`), wrong);
  assert.deepEqual(redfish.resets, []);
  assert.match(await say(`node health ${first}`), /PS2 Status=CRITICAL\s+BMC identity=OK/);
  await alerts(['bmc-unusable', 'hardware-failing']);
  assert.match(
    await say('cluster verify'),
    /status CRITICAL for "PS2 Status" \(Presence detected, Failure detected\)/,
  );
  const report = await say('cluster burnin -t diskless --no-nics --no-migrate --no-failover --no-move');
  assert.match(report, new RegExp(`hardware: BMC on ${first}.*PS2 Status=CRITICAL`));
  assert.match(report, wrong);
  assert.match(report, new RegExp(`Not tested: the BMC of ${third}, because none is set`));
  assert.ok(![password, ipmi_password].some((secret) => report.includes(secret)));

  redfish.system = { ...healthy, UUID: uuidOf(second) };
  await say(`node bmc remove ${first}`);
  await alerts([]);
});
