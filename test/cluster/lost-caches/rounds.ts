/**
 * The kinds of rounds. Each begins with all disks in sync. Two guests write throughout. The quiet guest has
 * just written without a flush, and sends nothing that would make its host notice the fault.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { stopHost } from '../../../cli/lab/host.ts';
import { Dice } from '../../walk/dice.ts';
import { allMembers, cli, killHard, submitAndWait, waitUntil } from '../support.ts';
import { processOf } from '../support-mirror.ts';
import { hosts, type VolatileCluster } from './cluster.ts';
import type { Writer } from './writer.ts';

interface Round {
  readonly cluster: VolatileCluster;
  readonly dice: Dice;
  readonly primary: string;
  readonly secondary: string;
  /** The hosts whose power is cut in the kinds of rounds that accept any choice: one of the two, or both. */
  readonly victims: readonly string[];
  readonly quiet: Writer;
  readonly others: readonly Writer[];
}

/**
 * How long syncs are stalled. It is less than the timeout after which the primary gives up on a secondary.
 */
const stall_ms = 1_200;

const otherHost = (host: string): string => hosts.find((other) => other !== host)!;
const shutdown = { OP_ID: 'OP_INSTANCE_SHUTDOWN', timeout: 0 };
const startup = { OP_ID: 'OP_INSTANCE_STARTUP' };
const backup = { OP_ID: 'OP_BACKUP_CREATE', target: 'vault' };

function killGate({ lab }: VolatileCluster, host: string): Promise<void> {
  return killHard(processOf(lab, host, '--control', 'gate.sock'));
}

/**
 * Leaves a write unsynced in the secondary's cache until the fault. The gates normally sync within
 * milliseconds, so the disk's syncs are stalled.
 */
async function leaveUnsynced(cluster: VolatileCluster, writer: Writer): Promise<void> {
  const attempt = async (): Promise<boolean> => {
    await writer.writeWithoutFlush();
    await writer.flush();
    await writer.untilInSync();
    const secondary = otherHost((await writer.state()).primary);
    await cluster.disks.get(secondary)!.stallSyncs(stall_ms);
    return (await writer.writeOnce(secondary)) || !cluster.must_cache;
  };
  // Retry, because the gates cache nothing for some seconds after a fault, and the round would then prove
  // little.
  await waitUntil(attempt, `the secondary of ${writer.name} to cache a write`);
}

const faults = {
  secondary: ({ cluster, secondary }) => cluster.powerCycle(secondary),
  primary: ({ cluster, primary }) => cluster.powerCycle(primary),
  both: ({ cluster }) => cluster.powerCycle(...hosts),

  async 'both-and-failover'({ cluster, primary, secondary }) {
    await cluster.cutPower(...hosts);
    await cluster.powerOn(secondary);
    const confirm = async () =>
      (await cli(cluster.lab, 'n1', ['node', 'confirm-off', '-f', primary])).code === 0;
    await waitUntil(confirm, `${primary} to be silent for long enough`, undefined, 2_000);
    await cluster.each((writer) =>
      waitUntil(async () => !(await writer.isInSync()), `${writer.name} to fail over`, undefined, 200),
    );
    await cluster.powerOn(primary);
  },

  async 'failed-sync'({ cluster, dice, secondary, quiet, others }) {
    const disk = cluster.disks.get(secondary)!;
    const failSync = async (provoke: () => Promise<void>): Promise<void> => {
      const before = await disk.failedSyncs();
      await disk.failNextSync();
      await waitUntil(() => provoke().then(async () => (await disk.failedSyncs()) > before), 'a failed sync');
    };
    await failSync(async () => undefined);
    // The second failure is for the quiet guest. Without a flush, it hits a sync that the gates begin by
    // themselves.
    await Promise.all(others.map((writer) => writer.stop().then(() => writer.assertIdentical())));
    const flushes = dice.chance(0.5);
    await failSync(() => quiet.writeWithoutFlush().then(() => (flushes ? quiet.flush() : undefined)));
    await quiet.assertIdentical();
  },

  async 'gate-and-secondary'({ cluster, primary, secondary }) {
    stopHost(cluster.lab.node(secondary));
    await killGate(cluster, primary);
    await cluster.powerCycle(secondary);
  },

  async 'one-gate'({ cluster, dice }) {
    await killGate(cluster, dice.pick(hosts));
  },

  async 'before-migration'({ cluster, secondary }) {
    await cluster.powerCycle(secondary);
    await cluster.gatherOn(secondary);
  },

  async 'after-migration'({ cluster, dice, secondary, victims, quiet, others }) {
    const migrate = ({ name }: Writer) => cluster.job({ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: name });
    await allMembers(cluster.lab, 'n1');
    await Promise.all(others.map(migrate));
    await leaveUnsynced(cluster, quiet);
    await cluster.gatherOn(secondary);
    if (dice.chance(0.5)) await quiet.flush();
    await cluster.powerCycle(...victims);
  },

  async 'before-stop'({ cluster, secondary }) {
    await cluster.cutPower(secondary);
    await Promise.all([cluster.jobForEach(shutdown), cluster.powerOn(secondary)]);
    await cluster.jobForEach(startup);
  },

  async 'after-stop'({ cluster }) {
    await cluster.jobForEach(shutdown);
    await cluster.powerCycle(...hosts);
  },

  async 'after-resync'({ cluster, secondary, victims, quiet }) {
    await cluster.cutPower(secondary);
    await quiet.writeWithoutFlush();
    await quiet.flush();
    await cluster.powerOn(secondary);
    await quiet.untilInSync();
    await cluster.powerCycle(...victims);
  },

  /** A grown disk gets a new mirror job while its guest runs. */
  async 'after-growth'({ cluster, victims, quiet }) {
    await cluster.jobForEach({ OP_ID: 'OP_INSTANCE_GROW_DISK', disk: 0, amount: 1 });
    await cluster.each((writer) => writer.untilInSync());
    await leaveUnsynced(cluster, quiet);
    await cluster.powerCycle(...victims);
  },

  async 'during-backup'({ cluster, primary, victims, quiet }) {
    const { lab } = cluster;
    const job = submitAndWait(lab, 'n1', { ...backup, instance_name: quiet.name });
    const socket = join(lab.node(primary).run_dir, 'kvm', quiet.name, 'disks.sock');
    await waitUntil(() => existsSync(socket), 'the backup to begin', undefined, 5);
    await leaveUnsynced(cluster, quiet);
    await cluster.powerCycle(...victims);
    // The job's status is not checked, because the power cut may make it fail.
    await job;
  },

  async 'after-backup'({ cluster, victims, quiet }) {
    await cluster.jobForEach(backup);
    await leaveUnsynced(cluster, quiet);
    await cluster.powerCycle(...victims);
  },
} satisfies Record<string, (round: Round) => Promise<void>>;

export type Kind = keyof typeof faults;
/**
 * The kinds of the regular rounds. `both-and-failover` is left for the end of a test, because a host accepts
 * no guests for a minute after a failover.
 */
export const kinds = Object.keys(faults).filter((kind) => kind !== 'both-and-failover') as readonly Kind[];

export async function runRound(cluster: VolatileCluster, kind: Kind): Promise<void> {
  const began_ms = performance.now();
  cluster.rounds += 1;
  cluster.lost_pages = 0;
  const dice = new Dice(cluster.seed, cluster.rounds);
  const [quiet, ...others] = cluster.writers as [Writer, ...Writer[]];
  const { primary } = await quiet.state();
  const secondary = otherHost(primary);
  const victims = dice.pick([[primary], [secondary], hosts]);
  const title = `round ${cluster.rounds} of seed ${cluster.seed} (${kind}, primary ${primary})`;
  try {
    await cluster.gatherOn(primary);
    await cluster.each((writer) => writer.writeWithoutFlush().then(() => writer.assertIdentical()));
    for (const writer of others) writer.start();
    await leaveUnsynced(cluster, quiet);
    await faults[kind]({ cluster, dice, primary, secondary, victims, quiet, others });
    await cluster.each(async (writer) => {
      await writer.untilInSync();
      await writer.assertDurable();
      await writer.stop();
      await writer.assertIdentical();
      await writer.assertDurable();
    });
  } catch (error) {
    throw new Error(`${title}: ${(error as Error).message}`, { cause: error });
  }
  const seconds = ((performance.now() - began_ms) / 1000).toFixed(1);
  process.stdout.write(`${title} took ${seconds} s and dropped ${cluster.lost_pages} unsynced pages\n`);
}
