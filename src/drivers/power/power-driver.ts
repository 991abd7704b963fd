/**
 * Reboots and powers off hosts. This host is controlled through the operator's programs, and other hosts
 * through Ganeti's out-of-band program.
 *
 * A reboot always needs an operator's program. A power-off falls back to `systemctl poweroff`, because it
 * must work when a UPS is running out.
 */
import { findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { type OobCommand, type OobPayload, oob_health_states, type PowerDriver } from './types.ts';

export interface PowerDriverOptions {
  /**
   * The absolute path of the program that reboots this host. Its arguments are the node's name, and `hard`
   * for an immediate reboot.
   */
  readonly reboot_program: string;
  /**
   * The absolute path of the program that switches this host off. The default is
   * {@link default_poweroff_program}, if that exists.
   */
  readonly poweroff_program?: string | undefined;
  /**
   * The timeout for one run of the reboot or power-off program. It is also an upper limit for asking an
   * out-of-band program whether a host has power.
   */
  readonly timeout_ms: number;
}

const default_poweroff_program = '/etc/skein/poweroff-node';

async function need(program: string, hint: string): Promise<string> {
  if (!program.startsWith('/'))
    throw new DriverError('invalid', `program ${JSON.stringify(program)}: expected an absolute path`);
  const found = await findProgram(program);
  if (found === null)
    throw new DriverError('missing-program', `there is no executable ${program} on this host`, hint);
  return found;
}

/** The limit for a power status query. It is short, because a failover may be waiting for the answer. */
const max_status_ms = 10_000;
const oob_hint = 'install it on every node, or correct oob_program of the node';

/**
 * Parses the output of an out-of-band program, in Ganeti's formats: `{"powered": true}` or
 * `[["item", "OK"], …]`.
 * @throws DriverError for any other output
 */
function parsePayload(program: string, command: OobCommand, text: string): OobPayload {
  if (command !== 'power-status' && command !== 'health') return null;
  let answer: unknown;
  try {
    answer = JSON.parse(text);
  } catch {
    answer = null;
  }
  if (command === 'health') {
    if (isHealth(answer)) return answer;
  } else {
    const powered = (answer as { readonly powered?: unknown } | null)?.powered;
    if (typeof powered === 'boolean') return { powered };
  }
  const expected =
    command === 'health'
      ? `[["item", "STATUS"], ...] with one of ${oob_health_states.join(', ')}`
      : '{"powered": true} or {"powered": false}';
  throw new DriverError(
    'failed',
    `${program} ${command} printed ${JSON.stringify(text.slice(0, 200))}: expected ${expected}`,
  );
}

function isHealth(answer: unknown): answer is Extract<OobPayload, readonly unknown[]> {
  return (
    Array.isArray(answer) &&
    answer.length <= max_items &&
    answer.every(
      (pair: unknown) =>
        Array.isArray(pair) &&
        pair.length === 2 &&
        typeof pair[0] === 'string' &&
        oob_health_states.some((state) => state === pair[1]),
    )
  );
}

/**
 * The limit on the items of a health report. The report becomes the result of a job, which is stored in the
 * Raft log of every node.
 */
const max_items = 1_000;

async function outOfBand(
  program: string,
  command: OobCommand,
  node: string,
  timeout_ms: number,
): Promise<OobPayload> {
  const found = await need(program, oob_hint);
  const { stdout } = await runCommand([found, command, node], { timeout_ms });
  return parsePayload(program, command, stdout);
}

export function createPowerDriver({
  reboot_program,
  poweroff_program,
  timeout_ms,
}: PowerDriverOptions): PowerDriver {
  return {
    async reboot(node, hard) {
      const program = await need(
        reboot_program,
        'create a program that reboots the host, for example a script with the two lines "#!/bin/sh" and "exec systemctl reboot"',
      );
      await runCommand([program, node, ...(hard ? ['hard'] : [])], { timeout_ms });
    },

    async powerOff(node) {
      // If a configured program is missing, fail instead of falling back to systemctl. A test cluster must
      // never switch off the machine that it runs on.
      const program =
        poweroff_program === undefined
          ? await findProgram(default_poweroff_program)
          : await need(poweroff_program, 'create it, or unset SKEIN_POWEROFF_PROGRAM');
      await runCommand(program === null ? ['systemctl', 'poweroff'] : [program, node], { timeout_ms });
    },

    outOfBand,

    async isPowered(program, node) {
      const most_ms = Math.min(timeout_ms, max_status_ms);
      const answer = await outOfBand(program, 'power-status', node, most_ms);
      return (answer as { readonly powered: boolean }).powered;
    },
  };
}
