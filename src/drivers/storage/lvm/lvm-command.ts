/** Runs LVM commands with a time limit, and keeps them away from devices that can hang or that belong to guests. */

import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';

export interface Lvm {
  change(command: string, ...args: readonly string[]): Promise<void>;
  /** The rows of `vgs` or `lvs` for one volume group. Sizes are in bytes. */
  report<F extends string>(
    command: 'vgs' | 'lvs',
    group: string,
    fields: readonly F[],
  ): Promise<readonly Readonly<Record<F, string>>[]>;
}

const report_timeout_ms = 30_000;
const change_timeout_ms = 120_000;
const settings_max_age_ms = 10_000;

/** A scan of a frozen DRBD device never returns. 147 is DRBD's major number. */
const rejected = ['"r|^/dev/drbd|"', '"r|^/dev/block/147:|"'];

/**
 * The value of `--config`. It replaces the host's `global_filter`, so that filter's rules follow ours.
 * @param host_filter what `lvmconfig` prints for it
 */
export function deviceSettings(host_filter: string): string {
  const rules: string[] = [...(host_filter.match(/"(?:[^"\\]|\\.)*"/g) ?? [])];
  // LVM accepts a device if any of its names is accepted, so a final "accept all" would let DRBD in by a symbolic link.
  // A device that no rule matches is accepted anyway.
  if (/^"a.\^?\.\*\$?."$/.test(rules.at(-1) ?? '')) rules.pop();
  return `devices { scan_lvs=0 global_filter=[${[...rejected, ...rules].join(',')}] }`;
}

export function createLvm(): Lvm {
  let known: { readonly settings: string; readonly at_ms: number } | undefined;

  async function settings(): Promise<string> {
    if (known === undefined || performance.now() - known.at_ms > settings_max_age_ms) {
      const argv = ['lvm', 'lvmconfig', '--typeconfig', 'full', 'devices/global_filter'];
      const { stdout } = await runCommand(argv, { timeout_ms: report_timeout_ms });
      known = { settings: deviceSettings(stdout), at_ms: performance.now() };
    }
    return known.settings;
  }

  async function run(command: string, args: readonly string[], timeout_ms: number): Promise<string> {
    const argv = ['lvm', command, '--config', await settings(), ...args];
    const options = { timeout_ms, allow_failure: true, max_output_bytes: 16 << 20 };
    const { code, stdout, stderr } = await runCommand(argv, options);
    if (code === 0) return stdout;
    const [, missing] = /Volume group "([^"]+)" not found/.exec(stderr) ?? [];
    if (missing !== undefined)
      throw new DriverError(
        'not-found',
        `volume group ${missing} does not exist on this node`,
        `create it: vgcreate ${missing} DEVICE`,
      );
    const text = stderr.trim().replace(/\s*\n\s*/g, ' ');
    const kind = /insufficient (free space|suitable)/i.test(text) ? 'no-space' : 'failed';
    throw new DriverError(kind, `${command} failed with status ${code}: ${text.slice(-2_000)}`);
  }

  return {
    change: async (command, ...args) => void (await run(command, args, change_timeout_ms)),
    async report(command, group, fields) {
      const format = ['--reportformat', 'json', '--units', 'b', '--nosuffix', '-o', fields.join(',')];
      const { report } = JSON.parse(await run(command, [...format, group], report_timeout_ms));
      return report[0][command === 'vgs' ? 'vg' : 'lv'];
    },
  };
}
