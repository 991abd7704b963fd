/**
 * The test steps through which a burn-in (a test of the cluster with small temporary guests) takes each
 * guest, such as a migration, a snapshot and a backup.
 */
import { burninName } from '../../src/config/burnin/names.ts';
import { isLocal, isReplicated, templateOf } from '../../src/config/disk-templates.ts';
import type { Job, OpInput } from '../../src/config/model.ts';
import type { GuestClient } from './guest/client.ts';
import type { Route } from './plan.ts';
import type { Figures } from './report.ts';
import type { Run } from './run.ts';
import { TestGuest } from './test-guest.ts';

/**
 * When a snapshot or backup was taken, as a range of the numbered records that the guest keeps writing to its
 * disk. The copy contains record `earliest`, and no record after `latest`.
 */
type Moment = readonly [earliest: number, latest: number];

const snapshot = { snapshot_name: 'burnin' };

/** Runs the transfer and returns its speed in MiB/s. */
function rateOf(
  guest: TestGuest,
  transfer: (client: GuestClient) => Promise<{ bytes: number }>,
): Promise<number> {
  return guest.ask(async (client) => {
    await client.status();
    const begun_ms = performance.now();
    const { bytes } = await transfer(client);
    return Number((bytes / 2 ** 20 / ((performance.now() - begun_ms) / 1000)).toPrecision(3));
  });
}

/**
 * Reads the downtime of a migration from the job's log. The opcode's result is null, as in Ganeti, so only
 * the log says how long the guest was paused.
 */
export function downtimeOf({ ops }: Job): Figures {
  const log = ops.flatMap((op) => op.log.map(([, , , text]) => String(text))).join('\n');
  const parts = [...log.matchAll(/(?:; downtime|, plus) ([\d.]+) (m?s)\b/g)];
  const total_ms = parts.reduce((sum, [, value, unit]) => sum + Number(value) * (unit === 's' ? 1000 : 1), 0);
  return parts.length === 0 ? {} : { downtime_ms: Math.round(total_ms) };
}

export async function awaitSync(guest: TestGuest): Promise<void> {
  if (isReplicated(guest.route.template)) await guest.job('OP_INSTANCE_AWAIT_SYNC');
}

export async function moveToOtherNode(guest: TestGuest, id: string, params: object = {}): Promise<Job> {
  const job = await guest.job(id, { target_node: guest.other_node, ignore_ipolicy: true, ...params });
  guest.node = guest.other_node;
  return job;
}

async function migrate(guest: TestGuest): Promise<Figures> {
  if (!guest.has_disk) return downtimeOf(await moveToOtherNode(guest, 'OP_INSTANCE_MIGRATE'));
  await guest.ask((client) => client.setMemoryLoad(true));
  const job = await moveToOtherNode(guest, 'OP_INSTANCE_MIGRATE');
  await guest.needSameBoot();
  await guest.ask((client) => client.checkMemory());
  await guest.ask((client) => client.setMemoryLoad(false));
  return downtimeOf(job);
}

export async function restartElsewhere(guest: TestGuest, id: string): Promise<Figures> {
  await awaitSync(guest);
  const begun_ms = performance.now();
  await moveToOtherNode(guest, id, { shutdown_timeout: guest.shutdown_timeout });
  await (guest.has_disk ? guest.status() : guest.needRunning());
  return { failover_ms: Math.round(performance.now() - begun_ms) };
}

/**
 * Runs the opcode that takes a snapshot or backup. Then it waits until the guest has written further records,
 * so that a rollback or a restore that does nothing is noticed.
 */
async function capture(guest: TestGuest, op: OpInput): Promise<Moment> {
  const earliest = (await guest.needSameBoot()).record;
  await guest.run.job(op);
  // One more record may have reached the disk before the guest has seen that write complete.
  const latest = (await guest.needSameBoot()).record + 1;
  await guest.awaitRecord(latest + 1);
  return [earliest, latest];
}

async function returnTo(guest: TestGuest, [earliest, latest]: Moment, op: OpInput): Promise<void> {
  const shutdown = guest.op('OP_INSTANCE_SHUTDOWN', { timeout: guest.shutdown_timeout });
  await guest.run.job(shutdown, op, guest.op('OP_INSTANCE_STARTUP'));
  guest.record = earliest;
  const { boot_record } = await guest.status();
  if (boot_record > latest)
    throw new Error(
      `the disk was not reset: it has record ${boot_record}, but the copy was made by record ${latest}`,
    );
  await awaitSync(guest);
}

async function grow(guest: TestGuest): Promise<void> {
  const amount = guest.run.settings.growth_mib;
  const wanted_mib = guest.run.settings.disk_mib + amount;
  await guest.job('OP_INSTANCE_GROW_DISK', { disk: 0, amount, ignore_ipolicy: true });
  // The guest learns the size from its firmware, which reads it only at boot.
  await guest.job('OP_INSTANCE_REBOOT', { reboot_type: 'full', shutdown_timeout: guest.shutdown_timeout });
  const { disk_mib } = await guest.status();
  if (disk_mib < wanted_mib)
    throw new Error(`the guest sees a disk of ${disk_mib} MiB instead of ${wanted_mib} MiB`);
  await guest.ask((client) => client.useGrowth());
}

async function deleteBackups(guest: TestGuest, target: string): Promise<void> {
  const { backups } = await guest.run.ask((session) =>
    session.call('backup.list', { instance: guest.name, target }),
  );
  await guest.job('OP_BACKUP_DELETE', { target, ids: backups.map(({ id }) => id) });
}

interface Step {
  readonly name: string;
  readonly wanted: boolean;
  readonly moves?: true;
  run(): Promise<Figures> | Promise<void>;
}

function moveSteps(guest: TestGuest): readonly Step[] {
  const { settings } = guest.run;
  const is_local = isLocal(guest.route.template);
  return [
    { name: 'migration', wanted: settings.migrate, run: () => migrate(guest) },
    {
      name: 'failover',
      wanted: settings.failover && !is_local,
      run: () => restartElsewhere(guest, 'OP_INSTANCE_FAILOVER'),
    },
    {
      name: 'move',
      wanted: settings.move && is_local,
      run: () => restartElsewhere(guest, 'OP_INSTANCE_MOVE'),
    },
  ].map((step) => ({ ...step, moves: true }));
}

function copySteps(guest: TestGuest): readonly Step[] {
  const { settings, uuid } = guest.run;
  const target = burninName(uuid);
  let moment: Moment = [0, 0];
  return [
    {
      name: 'snapshot',
      wanted: settings.snapshot,
      async run() {
        await awaitSync(guest);
        moment = await capture(guest, guest.op('OP_SNAPSHOT_CREATE', { ...snapshot, freeze: false }));
      },
    },
    {
      name: 'rollback',
      wanted: settings.snapshot,
      async run() {
        await returnTo(guest, moment, guest.op('OP_SNAPSHOT_ROLLBACK', snapshot));
        await guest.job('OP_SNAPSHOT_REMOVE', snapshot);
      },
    },
    {
      name: 'backup',
      wanted: settings.backup,
      async run() {
        // The second backup is incremental.
        await capture(guest, guest.op('OP_BACKUP_CREATE', { target }));
        moment = await capture(guest, guest.op('OP_BACKUP_CREATE', { target }));
      },
    },
    {
      name: 'restore',
      wanted: settings.backup,
      async run() {
        await returnTo(guest, moment, guest.op('OP_BACKUP_RESTORE', { target }));
        await deleteBackups(guest, target);
      },
    },
  ];
}

function stepsOf(guest: TestGuest): readonly Step[] {
  const { template, next } = guest.route;
  const moves = next === null ? [] : moveSteps(guest);
  if (!guest.has_disk) return moves;
  return [
    {
      name: 'write',
      wanted: true,
      run: async () => ({ write_mib_s: await rateOf(guest, (client) => client.initialize(guest.seed)) }),
    },
    {
      name: 'read',
      wanted: true,
      run: async () => ({ read_mib_s: await rateOf(guest, (client) => client.check()) }),
    },
    ...moves,
    ...copySteps(guest),
    {
      name: 'growth',
      wanted: guest.run.settings.growth_mib > 0 && templateOf(template).grow,
      run: () => grow(guest),
    },
    {
      name: 'replicas',
      wanted: isReplicated(template),
      async run() {
        await awaitSync(guest);
        await guest.job('OP_INSTANCE_VERIFY_DISKS');
      },
    },
  ];
}

/**
 * Creates a guest, runs all steps on it, and checks its data after each step. It stops at the first failed
 * step, because the state of the guest is then unknown.
 */
export async function testRoute(run: Run, route: Route): Promise<void> {
  const guest = new TestGuest(run, route);
  const subject = route.template;
  let passed = await run.step({ subject, step: 'start', nodes: [route.home] }, () => guest.create());
  for (const step of stepsOf(guest).filter(({ wanted }) => wanted)) {
    if (!passed) break;
    const nodes = step.moves ? [guest.node, guest.other_node] : [guest.node];
    passed = await run.step({ subject, step: step.name, nodes }, async () => {
      const figures = await step.run();
      await guest.verify();
      return figures ?? {};
    });
  }
  await guest.remove();
}
