/**
 * Adds the master IP, the address that follows the cluster's leader, to this host and removes it, through
 * Ganeti's script interface. An operator's script can replace the built-in script, and gets the same
 * arguments and environment. When `stop` has resolved or rejected, the address is off this host, unless the
 * error says otherwise. A script that hangs is killed.
 *
 * `start` does not check whether another host still answers on the address. The caller rules that out by
 * waiting until the previous leader's time-limited right to the address has ended, and a check would delay
 * every takeover.
 */

import { isIP } from 'node:net';
import { fileURLToPath } from 'node:url';
import { default_path, findProgram, requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { LinkMonitor } from './link-monitor.ts';
import { inspectNetdev } from './netdev.ts';
import type { MasterIpDriver, MasterIpParams, MasterIpWatch } from './types.ts';

export interface MasterIpDriverOptions {
  /** The timeout for one run of the script. */
  readonly timeout_ms: number;
  /** Receives the error output of a script that succeeded, and other warnings. */
  readonly onWarning?: (text: string) => void;
  /** The path of the built-in script, if it is not beside this file (as in a bundle). */
  readonly builtin_script?: string;
}

interface AddressRow {
  readonly ifname?: string;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
}

/**
 * If the stop script takes longer than this, the address is removed directly while the script is still
 * running.
 */
const stop_grace_ms = 1_000;
/** The timeout for `ip` commands, which only talk to the kernel. */
const ip_timeout_ms = 3_000;

function check(params: MasterIpParams): void {
  const { ip, family, netmask, netdev, script } = params;
  if (isIP(ip) !== family)
    throw new DriverError('invalid', `master IP "${ip}": expected an IPv${family} address`);
  const longest = family === 4 ? 32 : 128;
  if (!Number.isInteger(netmask) || netmask < 1 || netmask > longest) {
    throw new DriverError(
      'invalid',
      `master netmask ${netmask}: expected a prefix length from 1 to ${longest}`,
    );
  }
  if (!/^[^\s/]{1,15}$/.test(netdev))
    throw new DriverError(
      'invalid',
      `master netdev ${JSON.stringify(netdev)}: expected the name of a network device`,
    );
  if (script !== '' && !script.startsWith('/'))
    throw new DriverError('invalid', `master IP script "${script}": expected an absolute path or ""`);
}

async function held(
  params: MasterIpParams,
): Promise<readonly { readonly ifname: string; readonly address: string }[]> {
  const full = params.family === 4 ? 32 : 128;
  const argv = [
    await requireProgram('ip'),
    '-j',
    `-${params.family}`,
    'addr',
    'show',
    'to',
    `${params.ip}/${full}`,
  ];
  const { stdout } = await runCommand(argv, { timeout_ms: ip_timeout_ms });
  const rows = JSON.parse(stdout.trim() === '' ? '[]' : stdout) as AddressRow[];
  return rows.flatMap(({ ifname, addr_info }) =>
    (addr_info ?? []).flatMap(({ local, prefixlen }) =>
      ifname !== undefined && local !== undefined
        ? [{ ifname, address: `${local}/${prefixlen ?? full}` }]
        : [],
    ),
  );
}

export function createMasterIpDriver(options: MasterIpDriverOptions): MasterIpDriver {
  const builtin = options.builtin_script ?? fileURLToPath(new URL('./master-ip-setup', import.meta.url));

  async function run(params: MasterIpParams, act: 'start' | 'stop', signal?: AbortSignal): Promise<void> {
    const env = {
      PATH: default_path,
      MASTER_NETDEV: params.netdev,
      MASTER_IP: params.ip,
      MASTER_NETMASK: String(params.netmask),
      CLUSTER_IP_VERSION: String(params.family),
    };
    const script = params.script === '' ? builtin : params.script;
    const { stderr } = await runCommand([script, act], { timeout_ms: options.timeout_ms, env, signal });
    if (stderr.trim() !== '') options.onWarning?.(`${script} ${act}: ${stderr.trim()}`);
  }

  /**
   * Removes the address with `ip`, without the script. Returns the number of addresses that it found and
   * tried to remove.
   */
  async function removeDirectly(params: MasterIpParams): Promise<number> {
    const left = await held(params);
    if (left.length === 0) return 0;
    const ip = await requireProgram('ip');
    for (const { ifname, address } of left) {
      await runCommand([ip, 'addr', 'del', address, 'dev', ifname], {
        timeout_ms: ip_timeout_ms,
        allow_failure: true,
      });
    }
    return left.length;
  }

  return {
    async start(params, signal) {
      check(params);
      try {
        await run(params, 'start', signal);
      } catch (error) {
        // A missing `ip` program gives a clearer error. It is checked only after a failure, because the
        // search would delay every takeover.
        if (params.script === '') await requireProgram('ip');
        throw error;
      }
    },

    async stop(params) {
      check(params);
      let problem: unknown = null;
      let removed = 0;
      // A script that hangs must not keep the address here while the next leader adds it. So the address is
      // removed directly while the script is still running.
      const grace_timer = setTimeout(() => {
        removeDirectly(params).then(
          (count) => {
            removed += count;
          },
          (error: Error) =>
            options.onWarning?.(
              `cannot remove ${params.ip} while the script is still running: ${error.message}`,
            ),
        );
      }, stop_grace_ms);
      try {
        await run(params, 'stop');
      } catch (error) {
        problem = error;
      } finally {
        clearTimeout(grace_timer);
      }
      const left = await held(params);
      if (problem === null && left.length === 0) return;
      removed += await removeDirectly(params);
      const still = await held(params);
      const why =
        problem === null
          ? 'the script succeeded, but the address was still configured'
          : problem instanceof Error
            ? problem.message
            : String(problem);
      const fate =
        still.length > 0
          ? `the address could not be removed directly from ${still[0]?.ifname}`
          : removed > 0
            ? 'Skein removed the address directly'
            : 'the address is no longer configured';
      const code = problem instanceof DriverError ? problem.code : 'failed';
      throw new DriverError(
        code,
        `the script failed to remove the master IP ${params.ip}: ${why}; ${fate}`,
        'fix the script before this host becomes the leader again',
      );
    },

    async holds(params) {
      check(params);
      return (await held(params)).length > 0;
    },

    watch: createWatch(),
  };
}

function createWatch(): MasterIpWatch {
  const links = new LinkMonitor();
  return {
    async holds(params) {
      check(params);
      // A missing address is never remembered, because the start script would be run again for it.
      return await links.remembered(
        `address ${params.ip}`,
        async () => (await held(params)).length > 0,
        Boolean,
      );
    },

    async inspect(params) {
      check(params);
      const { netdev, script } = params;
      const state = await links.remembered(`link ${netdev}`, () => inspectNetdev(netdev));
      if (script === '' || (await findProgram(script)) !== null) return state;
      return { ...state, script_problem: `the script ${script} is missing or not executable` };
    },
  };
}
