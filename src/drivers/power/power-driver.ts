/**
 * Takes hosts down and up again: this one by the operator's program, another one by Ganeti's out-of-band
 * program.
 *
 * Only an operator's program can reboot a host. `systemctl poweroff` runs without one, because a UPS cannot
 * wait.
 */
import { findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { type OobCommand, type OobPayload, oob_health_states, type PowerDriver } from './types.ts';

export interface PowerDriverOptions {
  /**
   * Absolute path of the program that reboots this host; it is given the node's name, and `hard` if it is to
   * be at once.
   */
  readonly reboot_program: string;
  /**
   * Absolute path of the program that switches this host off. Absent: {@link default_poweroff_program} if it
   * exists.
   */
  readonly poweroff_program?: string | undefined;
  /**
   * For one run of the reboot program; the most for asking an out-of-band program whether a host has power.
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

/** Somebody waits to know whether guests may be started elsewhere. */
const most_status_ms = 10_000;
const oob_hint = 'install it on every node, or correct oob_program of the node';

/**
 * Ganeti's forms: `{"powered": true}`, `[["item", "OK"], …]`.
 * @throws DriverError for anything else: it is no answer
 */
function parsePayload(program: string, command: OobCommand, text: string): OobPayload {
  if (command !== 'power-status' && command !== 'health') return null;
  let said: unknown;
  try {
    said = JSON.parse(text);
  } catch {
    said = null;
  }
  if (command === 'health') {
    if (isHealth(said)) return said;
  } else {
    const powered = (said as { readonly powered?: unknown } | null)?.powered;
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

function isHealth(said: unknown): said is Extract<OobPayload, readonly unknown[]> {
  return (
    Array.isArray(said) &&
    said.length <= most_items &&
    said.every(
      (pair: unknown) =>
        Array.isArray(pair) &&
        pair.length === 2 &&
        typeof pair[0] === 'string' &&
        oob_health_states.some((state) => state === pair[1]),
    )
  );
}

/** It becomes the result of a job, which is in every log. */
const most_items = 1_000;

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

/** Creates the power driver of this host. */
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
      // A program that was named but is missing is an error: a lab must never switch off the machine that it
      // runs on.
      const program =
        poweroff_program === undefined
          ? await findProgram(default_poweroff_program)
          : await need(poweroff_program, 'create it, or unset SKEIN_POWEROFF_PROGRAM');
      await runCommand(program === null ? ['systemctl', 'poweroff'] : [program, node], { timeout_ms });
    },

    outOfBand,

    async isPowered(program, node) {
      const most_ms = Math.min(timeout_ms, most_status_ms);
      const said = await outOfBand(program, 'power-status', node, most_ms);
      return (said as { readonly powered: boolean }).powered;
    },
  };
}
