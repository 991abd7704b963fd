/** Tests the BMC driver against OpenIPMI's simulator and a fake Redfish server. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, type TestContext, test } from 'node:test';
import { bmc_driver as driver } from './bmc-driver.ts';
import { parsePowerState } from './ipmi.ts';
import {
  ipmi_password,
  password,
  lacks_programs as skip,
  startIpmi,
  startRedfish,
  startRelay,
  user,
} from './testing/bmcs.ts';

const host = '127.0.0.1';
const timeout_ms = 30_000;

const healthOf = async (bmc) =>
  (await driver.sensors(bmc, timeout_ms)).map(({ name, state }) => [name, state]);

/** The argument lists of the programs that this process has started, and of their children. */
function watchArguments(t: TestContext): ReadonlySet<string> {
  const seen = new Set<string>();
  function look(pid: string): void {
    try {
      seen.add(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
      for (const task of readdirSync(`/proc/${pid}/task`))
        for (const child of readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8').match(/\d+/g) ?? [])
          look(child);
    } catch {
      // The process has ended.
    }
  }
  const timer = setInterval(look, 20, String(process.pid));
  t.after(() => clearInterval(timer));
  return seen;
}

test('IPMI: the power is read and switched, and an error never counts as off', { skip }, async (t) => {
  const sim = await startIpmi(t);
  const seen = watchArguments(t);
  const given = { protocol: 'ipmi', host, port: sim.port, user, password: ipmi_password } as const;
  const { bmc, powered } = await driver.discover(given);
  assert.equal(powered, true);
  await driver.act(bmc, 'power-off', timeout_ms);
  assert.deepEqual([sim.isOn(), await driver.isPowered(bmc, timeout_ms)], [false, false]);
  await assert.rejects(driver.isPowered({ ...bmc, password: 'wrong' }, timeout_ms), /refused the password/);
  await assert.rejects(driver.discover({ ...given, user: 'nobody' }), /refused the user/);
  await driver.act(bmc, 'power-cycle', timeout_ms);
  assert.equal(sim.isOn(), true);
  assert.deepEqual((await healthOf(bmc))[0], ['Power Overload', 'OK']);
  await sim.stop();
  await assert.rejects(driver.isPowered(bmc, timeout_ms), /does not answer/);
  assert.ok([...seen].some((line) => line.startsWith('/usr/bin/ipmitool')));
  assert.ok(![...seen].some((line) => line.includes(ipmi_password)));
});

test('Redfish: the password goes only to the trusted certificate', { skip }, async (t) => {
  const service = await startRedfish(t);
  const given = { protocol: 'redfish', host, port: service.port, user, password } as const;
  await assert.rejects(driver.discover(given), {
    message: /is not trusted/,
    hint: /--fingerprint [0-9A-F:]{95}$/,
  });
  const fingerprint = '0'.repeat(64);
  await assert.rejects(driver.discover({ ...given, fingerprint }), /another fingerprint/);
  const stored = { ...given, ip: host, system: '/redfish/v1/Systems/1' };
  await assert.rejects(driver.isPowered({ ...stored, fingerprint }, timeout_ms), /another fingerprint/);
  await assert.rejects(driver.isPowered(stored, timeout_ms), /is not trusted/);
  assert.equal(service.requests, 0);
});

test('Redfish: the power is read and switched, and an error never counts as off', {
  skip,
}, async (t) => {
  const service = await startRedfish(t, ['1', '2']);
  const seen = watchArguments(t);
  const { port, fingerprint } = service;
  service.password = `${password}é`;
  const given = { protocol: 'redfish', host, port, user, password: service.password, fingerprint } as const;
  await assert.rejects(driver.discover(given), /has the systems .*1, .*2/);
  const { bmc } = await driver.discover({ ...given, system: '/redfish/v1/Systems/1/' });
  const status = (limit_ms = timeout_ms) => driver.isPowered(bmc, limit_ms);
  await driver.act(bmc, 'power-cycle', timeout_ms);
  assert.deepEqual(service.resets, ['ForceOff', 'On']);
  assert.deepEqual(await healthOf(bmc), [
    ['System', 'WARNING'],
    ['Processors', 'UNKNOWN'],
    ['Memory', 'OK'],
  ]);
  service.power = 'PoweringOff';
  assert.deepEqual(await status(), true);
  service.power = 'Off';
  assert.deepEqual(await status(), false);
  service.status = 503;
  await assert.rejects(status(2_000), /HTTP status 503/);
  service.password = 'changed';
  await assert.rejects(status(), /refused the user or the password/);
  service.hangs = true;
  await assert.rejects(status(1_000), /did not answer within 1 s/);
  await assert.rejects(driver.sensors(bmc, 200), /did not answer within/);
  service.stop();
  await assert.rejects(status(), /ECONNREFUSED/);
  assert.ok(![...seen].some((line) => line.includes(password)));
});

test('output of ipmitool that does not name the power state does not mean off', () => {
  for (const output of ['', 'Chassis Power Control: Down/Off\n'])
    assert.throws(() => parsePowerState(output));
});

test('IPMI: failed parts and the system UUID are read', { skip }, async (t) => {
  const guid = '0123fedc4567ba98aabbccddeeff1357';
  const sensors = [
    { name: 'PS1 Status', type: 8, offsets: [0] },
    { name: 'PS2 Status', type: 8, offsets: [0, 1, 3] },
    { name: 'HDD3', type: 13, offsets: [0, 2] },
  ];
  const { port } = await startIpmi(t, { guid, sensors });
  const { bmc } = await driver.discover({ protocol: 'ipmi', host, port, user, password: ipmi_password });
  assert.deepEqual((await healthOf(bmc)).slice(-3), [
    ['PS1 Status', 'OK'],
    ['PS2 Status', 'CRITICAL'],
    ['HDD3', 'WARNING'],
  ]);
  assert.equal(await driver.systemUuid(bmc, timeout_ms), guid);
  assert.deepEqual(await driver.serials(bmc, timeout_ms), []);
});

describe('IPMI on a bad network', { skip, concurrency: true }, () => {
  const [command, first_key_message] = [0, 0x12];

  async function behindRelay(t: TestContext, delayOf) {
    const sim = await startIpmi(t, { guid: '0123fedc4567ba98aabbccddeeff1357' });
    const given = { protocol: 'ipmi', host, port: sim.port, user, password: ipmi_password } as const;
    const { bmc } = await driver.discover(given);
    return { sim, bmc: { ...bmc, port: await startRelay(t, sim.port, delayOf) } };
  }

  // After the login, ipmitool sets its privilege level and sends four probes of its own.
  const losingTheQuestion = (type, commands) => (type === command && commands >= 5 ? null : 0);

  for (const question of ['systemUuid', 'serials', 'sensors'])
    test(`${question} reports the BMC as unreachable if its request is lost`, async (t) => {
      const { bmc } = await behindRelay(t, losingTheQuestion);
      await assert.rejects(driver[question](bmc, timeout_ms), { trouble: 'unreachable' });
    });

  test('a slow login is not taken for a wrong password', async (t) => {
    const { bmc } = await behindRelay(t, (type) => (type === first_key_message ? 1_300 : 0));
    assert.equal(await driver.isPowered(bmc, timeout_ms), true);
  });

  test('a login that stalls does not end the attempt to power the host on', async (t) => {
    let lost = 0;
    const { sim, bmc } = await behindRelay(t, (type) => (type === command && lost++ < 2 ? null : 0));
    sim.setPower(false);
    await driver.act(bmc, 'power-on', timeout_ms);
    assert.equal(sim.isOn(), true);
  });
});

async function redfishLogin(t: TestContext) {
  const service = await startRedfish(t);
  const { port, fingerprint } = service;
  return { service, given: { protocol: 'redfish', host, port, user, password, fingerprint } as const };
}

test('Redfish: a redirect is followed only to the same address and port, over HTTPS', async (t) => {
  const { service, given } = await redfishLogin(t);
  service.redirect = (path) => (path.endsWith('/') ? null : `https://${host}:${service.port}${path}/`);
  const { bmc } = await driver.discover(given);
  await driver.act(bmc, 'power-off', timeout_ms);
  assert.deepEqual(service.resets, ['ForceOff']);

  const other = await startRedfish(t);
  for (const origin of [
    `https://${host}:${other.port}`,
    `http://${host}:${service.port}`,
    `//127.0.0.2:${service.port}`,
  ]) {
    service.redirect = (path) => `${origin}${path}`;
    await assert.rejects(driver.isPowered(bmc, timeout_ms), /the password is sent only over HTTPS/);
  }
  service.redirect = (path) => path;
  await assert.rejects(driver.isPowered(bmc, timeout_ms), /more than 4 times/);
  service.redirect = () => null;
  service.system = {
    Actions: { '#ComputerSystem.Reset': { target: `https://${host}:${other.port}/reset` } },
  };
  await assert.rejects(driver.act(bmc, 'power-on', timeout_ms), /the password is sent only over HTTPS/);
  assert.equal(other.requests, 0);
});

test('Redfish: a busy BMC is asked again, and a missing power state does not mean off', async (t) => {
  const { service, given } = await redfishLogin(t);
  service.busy_for = 2;
  const { bmc } = await driver.discover(given);
  const not_ready = { '@Message.ExtendedInfo': [{ MessageId: 'IDRAC.2.8.SYS518' }] };
  Object.assign(service, { busy_for: 1, busy_answer: { status: 400, body: { error: not_ready } } });
  assert.equal(await driver.isPowered(bmc, timeout_ms), true);
  service.system = { PowerState: null };
  await assert.rejects(driver.isPowered(bmc, 1_000), /did not say whether the host has power/);
});

test('Redfish: a host of OpenBMC is not off while its chassis has power', async (t) => {
  const service = await startRedfish(t, ['system']);
  const { port, fingerprint } = service;
  const { bmc } = await driver.discover({ protocol: 'redfish', host, port, user, password, fingerprint });
  service.power = 'Off';
  service.system = { Links: { Chassis: [{ '@odata.id': '/chassis' }] } };
  for (const PowerState of ['On', 'Off']) {
    service.resources = { '/chassis': { PowerState } };
    assert.equal(await driver.isPowered(bmc, timeout_ms), PowerState === 'On');
  }
});

test('Redfish: the health includes power supplies, fans and drives, in both schemas', async (t) => {
  const { service, given } = await redfishLogin(t);
  const link = (path: string) => ({ '@odata.id': path });
  const part = (Name: string, Health: string | null, State = 'Enabled') => ({
    Name,
    Status: { Health, State },
  });
  service.system = { Links: { Chassis: [link('/chassis')] }, Storage: link('/storage') };
  service.resources = {
    '/chassis': {
      ...part('Rack', 'OK'),
      Power: link('/power'),
      Thermal: link('/gone'),
      ThermalSubsystem: link('/cooling'),
    },
    '/power': { PowerSupplies: [part('PSU', 'OK'), part('PSU', 'Critical'), part('PSU', null, 'Absent')] },
    '/cooling': { Fans: link('/fans'), FanRedundancy: [part('Fans', 'Warning')] },
    '/fans': { Members: [link('/fans/1')] },
    '/fans/1': part('Fan 1', 'Warning'),
    '/storage': { Members: [link('/storage/raid')] },
    '/storage/raid': { ...part('RAID', 'OK'), Drives: ['/drive', '/worn', '/offline'].map(link) },
    '/worn': { ...part('Disk 1', 'OK'), FailurePredicted: true },
    '/offline': part('Disk 2', null, 'UnavailableOffline'),
    '/drive': part('Disk 0', 'Critical'),
  };
  const { bmc } = await driver.discover(given);
  assert.deepEqual((await healthOf(bmc)).slice(3), [
    ['Chassis', 'OK'],
    ['PSU (1)', 'OK'],
    ['PSU (2)', 'CRITICAL'],
    ['Fans', 'WARNING'],
    ['Fan 1', 'WARNING'],
    ['RAID', 'OK'],
    ['Disk 0', 'CRITICAL'],
    ['Disk 1', 'WARNING'],
    ['Disk 2', 'UNKNOWN'],
  ]);
});
