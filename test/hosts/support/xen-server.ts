/**
 * `xen-server KEEPER` runs in dom0 instead of the agent, which is too slow there. It has a real keeper and
 * the real `xen-pvm` driver, and answers each line `[call, ...arguments]` on /run/xen-server.sock.
 */
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { createInterface } from 'node:readline';
import type { MigrationEndpoint } from '../../../src/drivers/hypervisor/types.ts';
import { createXenDriver } from '../../../src/drivers/hypervisor/xen/xen-driver.ts';
import { createBridgedNetworkDriver } from '../../../src/drivers/network/bridged.ts';
import type { ProcessKeeper } from '../../../src/drivers/process/types.ts';
import { bootTimeMs } from '../../../src/keeper/boot-clock.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import { KeeperHarness } from '../../../src/keeper/testing/keeper-harness.ts';

const dir = '/run/skein';
const exits: unknown[] = [];
let harness: KeeperHarness;
let client: KeeperClient;

/** The keeper replaces an agent that is slow to answer, so the latest connection counts. */
async function nextAgent(): Promise<void> {
  ({ client } = await harness.agent(86_400_000));
  client.onExit((exit) => exits.push(exit));
  void nextAgent();
}

const keeper: ProcessKeeper = {
  spawn: (spec) => client.spawn(spec),
  kill: (name, timeout_ms) => client.kill(name, timeout_ms),
  list: () => client.list(),
  onExit: () => undefined,
};
const network = new Map([['bridged', createBridgedNetworkDriver()]]);
const options = { keeper, network, onWarning: console.error };
const pvm = createXenDriver('xen-pvm', { ...options, run_dir: `${dir}/xen-pvm` });

const calls = {
  ...pvm,
  ...pvm.migration!,
  ...pvm.balloon!,
  arrive: (name: string) => pvm.migration!.arrive(name, 60_000, new Map()),
  send(name: string, endpoint: MigrationEndpoint, live: boolean) {
    const limits = { bandwidth_mib_s: 0, downtime_ms: 30, live, capabilities: [] };
    return pvm.migration!.send(name, endpoint, limits, () => undefined, new AbortController().signal);
  },
  type: (name: string, text: string) => once(connect(pvm.console(name).path).end(text).resume(), 'close'),
  output: async (name: string) => Buffer.from(await pvm.consoleLog!(name, 65_536)).toString(),
  async startKeeper(watchdog: string) {
    mkdirSync(dir, { recursive: true });
    harness = await KeeperHarness.start(
      { SKEIN_WATCHDOG: watchdog, SKEIN_WATCHDOG_S: '60' },
      dir,
      process.argv[2],
    );
    harness.keeper.stderr?.pipe(process.stderr);
    await nextAgent();
  },
  async killKeeper() {
    harness.keeper.kill('SIGKILL');
    await once(harness.keeper, 'exit');
  },
  /** Grants a lease. The default slack is long, so that a slow `xl` does not cause a reset of the host. */
  lease: (left_ms: number, slack_ms = 100_000) => client.setLease(bootTimeMs() + left_ms, slack_ms, true),
  /**
   * Expires the lease, so that the keeper fences at once but keeps feeding the watchdog for up to a minute.
   * The fence time must have passed even on a host that has just booted, or the keeper would hold the guests.
   */
  expireLease() {
    const fence_at_ms = bootTimeMs() - 1_000;
    const deadline_ms = Math.max(1, fence_at_ms - 60_000);
    return client.setLease(deadline_ms, 2 * (fence_at_ms - deadline_ms), true);
  },
  hold: (name: string) => client.hold(`guest/${name}`),
  letGo: (name: string) => client.letGo(`guest/${name}`),
  exits: () => exits,
};
export type XenCalls = Required<typeof calls>;

createServer({ allowHalfOpen: true }, (socket) => {
  createInterface({ input: socket }).once('line', async (line) => {
    const [call, ...args] = JSON.parse(line) as [keyof XenCalls, ...unknown[]];
    const reply = await Promise.try(() => Reflect.apply(calls[call] as () => unknown, calls, args)).then(
      (value) => ({ value }),
      (error: Error) => ({ error: error.message }),
    );
    socket.end(JSON.stringify(reply));
  });
}).listen('/run/xen-server.sock');
