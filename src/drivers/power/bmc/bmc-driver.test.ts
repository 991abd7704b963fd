/**
 * Tests the BMC driver with the real fence agents, against OpenIPMI's simulator and a fake Redfish server.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { createBmcDriver } from './bmc-driver.ts';
import { poweredAfter } from './fence-agent.ts';
import { parseIpmiHealth } from './ipmi.ts';
import {
  ipmi_password,
  password,
  scratch,
  lacks_programs as skip,
  startIpmi,
  startRedfish,
  user,
} from './testing/bmcs.ts';

const host = '127.0.0.1';
const timeout_ms = 30_000;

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

test('IPMI: the power is read and switched, and nothing but an answer counts as off', { skip }, async (t) => {
  const sim = await startIpmi(t);
  const driver = createBmcDriver(scratch(t));
  const seen = watchArguments(t);
  const given = { protocol: 'ipmi', host, port: sim.port, user, password: ipmi_password } as const;
  const { bmc, powered } = await driver.discover(given);
  assert.equal(powered, true);
  await driver.run(bmc, 'power-off', timeout_ms);
  assert.deepEqual(
    [sim.isOn(), await driver.run(bmc, 'power-status', timeout_ms)],
    [false, { powered: false }],
  );
  await assert.rejects(
    driver.run({ ...bmc, password: 'wrong' }, 'power-status', timeout_ms),
    /refused the password/,
  );
  await assert.rejects(driver.discover({ ...given, user: 'nobody' }), /refused the user/);
  await driver.run(bmc, 'power-cycle', timeout_ms);
  assert.equal(sim.isOn(), true);
  assert.deepEqual((await driver.run(bmc, 'health', timeout_ms))[0], ['Power Overload', 'OK']);
  await sim.stop();
  await assert.rejects(driver.run(bmc, 'power-status', timeout_ms), /does not answer/);
  assert.ok([...seen].some((line) => line.startsWith('/usr/bin/ipmitool')));
  assert.ok(![...seen].some((line) => line.includes(ipmi_password)));
});

test('Redfish: the password goes only to the trusted certificate', { skip }, async (t) => {
  const service = await startRedfish(t);
  const driver = createBmcDriver(scratch(t));
  const given = { protocol: 'redfish', host, port: service.port, user, password } as const;
  await assert.rejects(driver.discover(given), {
    message: /is not trusted/,
    hint: /--fingerprint [0-9A-F:]{95}$/,
  });
  const fingerprint = '0'.repeat(64);
  await assert.rejects(driver.discover({ ...given, fingerprint }), /another fingerprint/);
  const stored = { ...given, ip: host, system: '/redfish/v1/Systems/1' };
  await assert.rejects(
    driver.run({ ...stored, fingerprint }, 'power-status', timeout_ms),
    /Fingerprints did not match/,
  );
  await assert.rejects(driver.run(stored, 'power-status', timeout_ms), /CERTIFICATE_VERIFY_FAILED/);
  assert.equal(service.requests, 0);
});

test('Redfish: the power is read and switched, and nothing but an answer counts as off', {
  skip,
}, async (t) => {
  const service = await startRedfish(t, ['1', '2']);
  const driver = createBmcDriver(scratch(t));
  const seen = watchArguments(t);
  const { port, fingerprint } = service;
  service.password = `${password}é`;
  const given = { protocol: 'redfish', host, port, user, password: service.password, fingerprint } as const;
  await assert.rejects(driver.discover(given), /has the systems .*1, .*2/);
  const { bmc } = await driver.discover({ ...given, system: '/redfish/v1/Systems/1/' });
  const status = (limit_ms = timeout_ms) => driver.run(bmc, 'power-status', limit_ms);
  await driver.run(bmc, 'power-cycle', timeout_ms);
  assert.deepEqual(service.resets, ['ForceOff', 'On']);
  assert.deepEqual(await driver.run(bmc, 'health', timeout_ms), [
    ['System', 'WARNING'],
    ['Processors', 'UNKNOWN'],
    ['Memory', 'OK'],
  ]);
  service.power = 'PoweringOff';
  assert.deepEqual(await status(), { powered: true });
  service.power = 'Off';
  assert.deepEqual(await status(), { powered: false });
  service.status = 503;
  await assert.rejects(status(), /HTTP status 503/);
  service.password = 'changed';
  await assert.rejects(status(), /refused the user or the password/);
  service.hangs = true;
  await assert.rejects(status(1_000), { code: 'timeout' });
  await assert.rejects(driver.run(bmc, 'health', 200), { code: 'timeout' });
  service.stop();
  await assert.rejects(status(), /refused/);
  assert.ok(![...seen].some((line) => line.includes(password)));
});

test('the exit status of an agent alone does not mean off', () => {
  assert.throws(() => poweredAfter('status', { code: 2, stdout: '', stderr: '' }, new Error('failed')));
});

test('sensors without a reading are left out of the health', () => {
  const sensors = 'CPU Temp | 91 degrees C | cr\nFAN2     | no reading | ns\n12V      | 12.1 Volts | ok\n';
  assert.deepEqual(parseIpmiHealth('Drive Fault          : true\n', sensors), [
    ['Drive Fault', 'CRITICAL'],
    ['CPU Temp', 'CRITICAL'],
    ['12V', 'OK'],
  ]);
});
