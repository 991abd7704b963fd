/**
 * Runs LVM commands with a time limit, and keeps them away from devices that can hang or that belong to
 * guests.
 */

import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { findHungDevices, hungDevices } from './hung-devices.ts';

export interface Lvm {
  change(command: string, ...args: readonly string[]): Promise<void>;
  /** The rows of `vgs` or `lvs` for one volume group, or for all if `group` is null. Sizes are in bytes. */
  report<F extends string>(
    command: 'vgs' | 'lvs',
    group: string | null,
    fields: readonly F[],
  ): Promise<readonly Readonly<Record<F, string>>[]>;
  /**
   * Runs `fullreport` with these fields for each kind of row, and returns its sections. An empty `groups`
   * selects all volume groups.
   */
  fullReport(
    fields: Readonly<Record<string, readonly string[]>>,
    groups: readonly string[],
  ): Promise<unknown>;
}

const change_timeout_ms = 120_000;
/**
 * The timeout for `lvremove`. It is long, because LVM may discard the whole volume or free each chunk of a
 * thin volume, and reports no progress.
 */
const remove_timeout_ms = 3_600_000;
const settings_max_age_ms = 10_000;
/**
 * After a report has hung, others fail at once for this long, so that a job with many disks waits only once.
 */
const hung_for_ms = 10_000;
const report_format = ['--reportformat', 'json', '--units', 'b', '--nosuffix'];

/**
 * The filter rules for devices that LVM must not scan. A scan of a frozen DRBD device never returns. 147 is
 * DRBD's major number. The last rule matches the links to guests' RBD images.
 */
const rejected = ['"r|^/dev/drbd|"', '"r|^/dev/block/147:|"', '"r|[.]rbd[.]disk|"'];

/**
 * The value of `--config`. It replaces the host's `global_filter`, so that filter's rules follow ours.
 * @param host_filter what `lvmconfig` prints for it
 * @param hidden The names of further devices that LVM must not read.
 */
export function deviceSettings(host_filter: string, hidden: readonly string[] = []): string {
  const rules: string[] = [...(host_filter.match(/"(?:[^"\\]|\\.)*"/g) ?? [])];
  // LVM accepts a device if any of its names is accepted, so a final "accept all" would let DRBD in by a
  // symbolic link. A device that no rule matches is accepted anyway.
  if (/^"a.\^?\.\*\$?."$/.test(rules.at(-1) ?? '')) rules.pop();
  const all = [...rejected, ...hidden.map((name) => `"r|^/dev/${name}$|"`), ...rules];
  // A command that hangs may hold the lock of LVM's file of hints.
  return `devices { scan_lvs=0 ${hidden.length > 0 ? 'hints="none" ' : ''}global_filter=[${all.join(',')}] }`;
}

function timedOut(command: string, timeout_ms: number): DriverError {
  return new DriverError(
    'timeout',
    `LVM does not answer: ${command} did not finish within ${timeout_ms / 1000} s`,
    'look for a hanging device or another LVM command on this node',
  );
}

export function createLvm(report_timeout_ms = 30_000): Lvm {
  let hung: { readonly error: DriverError; readonly at_ms: number } | undefined;
  let known: { readonly filter: string; readonly at_ms: number } | undefined;

  async function settings(hidden: readonly string[]): Promise<string> {
    if (known === undefined || performance.now() - known.at_ms > settings_max_age_ms) {
      const argv = ['lvm', 'lvmconfig', '--typeconfig', 'full', 'devices/global_filter'];
      const { stdout } = await runCommand(argv, { timeout_ms: report_timeout_ms });
      known = { filter: stdout, at_ms: performance.now() };
    }
    return deviceSettings(known.filter, hidden);
  }

  async function run(
    command: string,
    args: readonly string[],
    timeout_ms: number,
    hidden: readonly string[],
  ): Promise<string> {
    const argv = ['lvm', command, '--config', await settings(hidden), ...args];
    const options = { timeout_ms, allow_failure: true, max_output_bytes: 16 << 20 };
    const { code, stdout, stderr } = await runCommand(argv, options);
    if (code === 0) return stdout;
    const [, missing] = /Volume group "([^"]+)" not found/.exec(stderr) ?? [];
    if (missing !== undefined && hidden.length === 0)
      throw new DriverError(
        'not-found',
        `volume group ${missing} does not exist on this node`,
        `create it: vgcreate ${missing} DEVICE`,
      );
    const text = stderr.trim().replace(/\s*\n\s*/g, ' ');
    const kind = /insufficient (free space|suitable)/i.test(text) ? 'no-space' : 'failed';
    throw new DriverError(kind, `${command} failed with status ${code}: ${text.slice(-2_000)}`);
  }

  /**
   * Returns the hung devices if the command is about a volume group that is complete without them. Any other
   * command must wait for them, because LVM would take a hidden device, and the volumes on it, for lost.
   */
  async function avoidable(args: readonly string[]): Promise<readonly string[]> {
    const devices = await hungDevices();
    if (devices.length === 0) return [];
    const list = [...report_format, '-o', 'vg_name,vg_missing_pv_count'];
    const groups: readonly Readonly<Record<string, string>>[] = await run(
      'vgs',
      list,
      report_timeout_ms,
      devices,
    ).then(
      (output) => JSON.parse(output).report[0].vg,
      () => [],
    );
    const named = groups.filter((group) => args.some((arg) => arg.split('/')[0] === group['vg_name']));
    return named.length > 0 && named.every((group) => group['vg_missing_pv_count'] === '0') ? devices : [];
  }

  async function read(
    command: string,
    args: readonly string[],
    is_retry = false,
  ): Promise<Record<string, never>[]> {
    const hidden = await avoidable(args);
    if (
      hung !== undefined &&
      hidden.length === 0 &&
      (is_retry || performance.now() - hung.at_ms < hung_for_ms)
    )
      throw hung.error;
    try {
      return JSON.parse(await run(command, [...report_format, ...args], report_timeout_ms, hidden)).report;
    } catch (error) {
      if (!(error instanceof DriverError && error.code === 'timeout')) throw error;
      hung = { error: timedOut(command, report_timeout_ms), at_ms: performance.now() };
      if (hidden.length > 0) throw hung.error;
      await findHungDevices();
      return await read(command, args, true);
    }
  }

  return {
    change: async (command, ...args) =>
      void (await run(
        command,
        args,
        command === 'lvremove' ? remove_timeout_ms : change_timeout_ms,
        await avoidable(args),
      )),
    async report(command, group, fields) {
      const [section] = await read(command, ['-o', fields.join(','), ...(group === null ? [] : [group])]);
      return section![command === 'vgs' ? 'vg' : 'lv']!;
    },
    fullReport(fields, groups) {
      const columns = Object.entries(fields).flatMap(([kind, names]) => [
        '--configreport',
        kind,
        '-o',
        names.join(','),
      ]);
      return read('fullreport', [...columns, ...groups]);
    },
  };
}
