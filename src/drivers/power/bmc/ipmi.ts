/** IPMI 2.0 over the network, through `ipmitool`. It gets the password in its environment. */
import { default_path } from '../../process/program-path.ts';
import { type CommandResult, runCommand } from '../../process/run-command.ts';
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import { type BmcLogin, type BmcTrouble, bmc_programs, type Sensor, troubleOf } from '../types.ts';
import { parseChassisFaults, parseSensors } from './ipmi-sensors.ts';
import { type BmcProtocol, bmcError, type PowerState } from './protocol.ts';

/**
 * The IPMI cipher suites to try: 17 (SHA-256), and then 3 (SHA-1), which is all that older BMCs have.
 * `ipmitool` would take seconds to find the right one by itself.
 */
export const usual_ciphers = [17, 3] as const;

const no_answer = 'it does not answer; IPMI over LAN may be disabled';
/** Where the BMC has refused a request, these lines name its reason instead. */
const no_reply =
  /RAW command \(.*cmd=0x\w+\)$|Device not present \(No Response\)|(FRU Read failed|Error sending Chassis Status command)$/m;
const late_answer = /no response from RAKP/i;

/**
 * Patterns in ipmitool's verbose output, and what each means. Without `-v`, ipmitool prints the same message
 * for every failed login. The first match counts.
 */
const causes: readonly (readonly [RegExp, BmcTrouble, string])[] = [
  // ipmitool takes a late answer for that of its next attempt, and then also complains of the password.
  [late_answer, 'unreachable', 'it stopped answering during the login'],
  [/RAKP 2 HMAC is invalid/, 'login', 'it refused the password'],
  [/insufficient resources/i, 'busy', 'it has no free session'],
  [
    /unauthorized name|RAKP 2 message indicates an error/i,
    'login',
    'it refused the user, who must be allowed to log in as an operator',
  ],
  [/Get Auth Capabilities error|Get Channel Auth/, 'unreachable', no_answer],
  // BMCs refuse a cipher suite in many different ways, and some do so by not answering.
  [/Unable to establish IPMI v2/, 'cipher', ''],
  [
    /Node busy|(: |\()Timeout\)?$|Out of space|initialization in progress|in present state/im,
    'busy',
    'it is busy',
  ],
  [/No valid response|No response from|Unable to (get|set) Chassis/, 'unreachable', 'it stopped answering'],
  [no_reply, 'unreachable', 'it stopped answering'],
];
/** ipmitool tries several extensions after each login, which most BMCs lack. */
const harmless_line = /HPM|PICMG|VSO|^Invalid completion code received|^Close Session/;

function failureIn({ stdout, stderr }: CommandResult): DriverError {
  const lines = `${stderr}\n${stdout}`.split('\n').filter((one) => !harmless_line.test(one));
  const line = lines.find((one) => /error|unable|failed/i.test(one)) ?? 'ipmitool failed';
  const cause = causes.find(([pattern]) => pattern.test(lines.join('\n')));
  return cause ? bmcError(cause[1], cause[2] || line.trim()) : new DriverError('failed', line.trim());
}

function ipmitool(bmc: BmcLogin, words: readonly string[], timeout_ms: number): Promise<CommandResult> {
  const { ip, port, user, password, cipher = usual_ciphers[0] } = bmc;
  const login = ['-I', 'lanplus', '-H', ip, '-p', String(port), '-U', user, '-E', '-C', String(cipher)];
  return runCommand([bmc_programs.ipmi[0], ...login, '-L', 'operator', ...words], {
    timeout_ms,
    env: { PATH: default_path, LC_ALL: 'C', IPMI_PASSWORD: password },
    allow_failure: true,
  }).catch((error: unknown) => {
    if (!(error instanceof DriverError && error.code === 'timeout')) throw error;
    throw bmcError('unreachable', `it did not answer within ${timeout_ms / 1000} s`);
  });
}

/** Runs `ipmitool` so that it gives up after a few seconds, and says why. */
async function briefly(bmc: BmcLogin, words: readonly string[], timeout_ms: number): Promise<CommandResult> {
  const deadline_ms = steadyMs() + timeout_ms;
  const attempt = (wait_s: number) =>
    ipmitool(
      bmc,
      ['-v', '-N', String(wait_s), '-R', '2', ...words],
      Math.max(1, Math.round(deadline_ms - steadyMs())),
    );
  const result = await attempt(1);
  // Some BMCs need more than a second to check a password. The command has not been sent then.
  return result.code !== 0 && late_answer.test(result.stderr) ? await attempt(4) : result;
}

async function ask(bmc: BmcLogin, words: readonly string[], timeout_ms: number): Promise<string> {
  const result = await briefly(bmc, words, timeout_ms);
  if (result.code !== 0) throw failureIn(result);
  return result.stdout;
}

export function parsePowerState(output: string): PowerState {
  const state = /^Chassis Power is (on|off)$/m.exec(output)?.[1];
  if (state === 'on' || state === 'off') return state;
  throw new DriverError('failed', 'it did not say whether the host has power');
}

/**
 * Asks for something that a BMC need not have. Resolves with '' only if it answers that it does not, because
 * a lost request must not let the BMC of a wrong host pass unchecked.
 */
async function askOptional(bmc: BmcLogin, words: readonly string[], timeout_ms: number): Promise<string> {
  const result = await briefly(bmc, words, timeout_ms);
  const output = `${result.stdout}\n${result.stderr}`;
  if (result.code === 0 && !no_reply.test(output)) return result.stdout;
  const failure = failureIn(result);
  // "Not supported in present state" is how some BMCs say that the firmware has never given them the value.
  const is_refusal =
    troubleOf(failure) === null || /(rsp=0xd5|Device not present).*in present state/.test(output);
  if (is_refusal && /rsp=0x|Device not present|FRU/.test(output)) return result.stdout;
  throw failure;
}

/**
 * Sends "Get System GUID" as a raw command, because `ipmitool mc guid` guesses the order of the bytes, and
 * its output differs between versions.
 */
async function systemUuid(bmc: BmcLogin, timeout_ms: number): Promise<string> {
  const bytes = (await askOptional(bmc, ['raw', '0x06', '0x37'], timeout_ms)).match(/\b[0-9a-f]{2}\b/g) ?? [];
  return bytes.length === 16 ? bytes.join('') : '';
}

/** The chassis is left out, because several hosts can share one. */
async function serials(bmc: BmcLogin, timeout_ms: number): Promise<readonly string[]> {
  const output = await askOptional(bmc, ['fru', 'print', '0'], timeout_ms);
  return [...output.matchAll(/^ *(?:Product|Board) Serial *: *(.+)$/gm)].map(([, serial]) => serial!.trim());
}

async function sensors(bmc: BmcLogin, timeout_ms: number): Promise<readonly Sensor[]> {
  const chassis = await ask(bmc, ['chassis', 'status'], 0.25 * timeout_ms);
  // `-v` would change the format of this list.
  const list = await ipmitool(bmc, ['sdr', 'elist'], 0.75 * timeout_ms).catch(() => null);
  const unread: Sensor = {
    name: 'Sensors',
    state: 'UNKNOWN',
    detail: 'they could not all be read',
    is_unread: true,
  };
  return [
    ...parseChassisFaults(chassis),
    ...parseSensors(list?.stdout ?? ''),
    // ipmitool exits with 0 even if the list breaks off.
    ...(list?.code === 0 && !/Get SDR .*failed|Unable to renew SDR/.test(list.stderr) ? [] : [unread]),
  ];
}

export const ipmi: BmcProtocol = {
  powerState: async (bmc, timeout_ms) =>
    parsePowerState(await ask(bmc, ['chassis', 'power', 'status'], timeout_ms)),
  async sendPower(bmc, wanted, timeout_ms) {
    await ask(bmc, ['chassis', 'power', wanted], timeout_ms);
  },
  systemUuid,
  serials,
  sensors,
};
