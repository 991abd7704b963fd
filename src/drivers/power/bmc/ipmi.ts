/**
 * IPMI 2.0 over the network: power through `fence_ipmilan`, and sensors through the `ipmitool` that it uses
 * too.
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { default_path } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { type BmcLogin, bmc_programs, type OobPayload } from '../types.ts';
import { agentError, type FenceAction, poweredAfter, runAgent } from './fence-agent.ts';

const [agent, ipmitool] = bmc_programs.ipmi;

/**
 * The IPMI cipher suites to try: 17 (SHA-256), and then 3 (SHA-1), which is all that older BMCs have.
 * `ipmitool` would take seconds to find the right one by itself.
 */
export const usual_ciphers = [17, 3] as const;

/**
 * A wrapper script that `fence_ipmilan` runs instead of `ipmitool`. The fence agent is not given the
 * password, because it would put it into the arguments of `ipmitool`. The wrapper takes the password from the
 * environment instead, and saves the error messages that the fence agent would drop.
 */
const wrapper = `#!/bin/sh\nexec ${ipmitool} "$@" -E -R 2 -v 2>messages\n`;

const environmentOf = ({ password }: BmcLogin) => ({
  PATH: default_path,
  LC_ALL: 'C',
  IPMI_PASSWORD: password,
});

/**
 * Patterns in ipmitool's verbose output, and what each means. Without `-v`, ipmitool prints the same message
 * for all of these.
 */
const causes: readonly (readonly [RegExp, string])[] = [
  [/RAKP 2 HMAC is invalid/, 'it refused the password'],
  [
    /unauthorized name|RAKP 2 message indicates an error/i,
    'it refused the user, who must be allowed to log in as an operator',
  ],
  [/Get Auth Capabilities error|Get Channel Auth/, 'it does not answer; IPMI over LAN may be disabled'],
];

/**
 * Turns ipmitool's messages into an error. An unknown failure gets the code `unsupported`, because it may be
 * a refused cipher suite, which BMCs report in many different ways.
 */
function failureIn(messages: string, otherwise: string): DriverError {
  const cause = causes.find(([pattern]) => pattern.test(messages))?.[1];
  if (cause !== undefined) return new DriverError('failed', cause);
  const line = messages.split('\n').find((one) => /error|unable|fail/i.test(one));
  return new DriverError('unsupported', line?.trim() ?? otherwise);
}

/**
 * Resolves with whether the host has power afterwards.
 * @param work_dir a directory in which programs may run
 */
export async function ipmiPower(
  bmc: BmcLogin,
  action: FenceAction,
  timeout_ms: number,
  work_dir: string,
): Promise<boolean> {
  await mkdir(work_dir, { recursive: true, mode: 0o700 });
  const cwd = await mkdtemp(join(work_dir, 'ipmi-'));
  try {
    await writeFile(join(cwd, 'ipmitool'), wrapper, { mode: 0o700 });
    const options = {
      action,
      ip: bmc.ip,
      ipport: bmc.port,
      username: bmc.user,
      lanplus: 1,
      cipher: bmc.cipher ?? usual_ciphers[0],
      privlvl: 'operator',
      ipmitool_path: './ipmitool',
      ipmitool_timeout: 1,
    };
    const result = await runAgent([agent], options, { timeout_ms, cwd, env: environmentOf(bmc) });
    const messages = await readFile(join(cwd, 'messages'), 'utf8').catch(() => '');
    return poweredAfter(action, result, failureIn(messages, agentError(result)));
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

const sensor_states = { ok: 'OK', nc: 'WARNING', cr: 'CRITICAL', nr: 'CRITICAL' } as const;

/** The faults of the chassis, and the sensors that have a reading. */
export function parseIpmiHealth(chassis: string, sensors: string): Extract<OobPayload, readonly unknown[]> {
  const faults = [...chassis.matchAll(/^(.*(?:Fault|Overload))\s*: (true|false)$/gm)];
  const readings = [...sensors.matchAll(/^(.+?)\s*\|.*\| [lu]?(ok|nc|cr|nr)\s*$/gm)];
  return [
    ...faults.map(([, name, is_set]) => [name!, is_set === 'true' ? 'CRITICAL' : 'OK'] as const),
    ...readings.map(
      ([, name, state]) => [name!, sensor_states[state as keyof typeof sensor_states]] as const,
    ),
  ];
}

export async function ipmiHealth(bmc: BmcLogin, timeout_ms: number): Promise<OobPayload> {
  const { ip, port, user, cipher = usual_ciphers[0] } = bmc;
  const login = [
    '-I',
    'lanplus',
    '-H',
    ip,
    '-p',
    String(port),
    '-U',
    user,
    '-E',
    '-C',
    String(cipher),
    '-L',
    'operator',
  ];
  const ask = (words: readonly string[], share: number) =>
    runCommand([ipmitool, ...login, ...words], {
      timeout_ms: share * timeout_ms,
      env: environmentOf(bmc),
      allow_failure: true,
    });
  const chassis = await ask(['-v', '-N', '1', '-R', '2', 'chassis', 'status'], 0.25);
  if (chassis.code !== 0) throw failureIn(chassis.stderr, 'ipmitool failed');
  const sensors = await ask(['sdr', 'list'], 0.75);
  const unread = sensors.code === 0 ? [] : [['Sensors', 'UNKNOWN'] as const];
  return [...parseIpmiHealth(chassis.stdout, sensors.stdout), ...unread];
}
