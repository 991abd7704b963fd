/**
 * Rounds of single failures on three hosts with real DRBD. After each, both replicas must have every record
 * that the guest has acknowledged. Usage: node test/long/drbd-rounds.ts [--rounds N] [--first N]
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { DrbdCluster, guest, whyNoDrbd } from '../hosts/support/drbd-cluster.ts';
import { ok, type UmlHost } from '../hosts/support/uml-hosts.ts';
import { requireNoObstacle } from './require.ts';

type Place = Awaited<ReturnType<DrbdCluster['place']>>;
/** Injects a fault into a host, and resolves to the function that repairs it. */
type Fault = (cluster: DrbdCluster, host: UmlHost) => Promise<() => unknown>;
/** Runs one round, and resolves to a remark for the report. */
type Round = (cluster: DrbdCluster, place: Place) => Promise<string>;

const powerLoss: Fault = async (cluster, host) => {
  await host.powerOff();
  return () => cluster.powerOn(host);
};

const cutLink: Fault = async (_cluster, host) => {
  host.setLink(false);
  return () => host.setLink(true);
};

const freeze: Fault = async (_cluster, host) => {
  host.setFrozen(true);
  return () => host.setFrozen(false);
};

/** Injects the fault, waits for `outcome`, and repairs the fault. Resolves to the elapsed seconds as text. */
async function during(
  cluster: DrbdCluster,
  fault: Fault,
  host: UmlHost,
  outcome: () => Promise<unknown>,
): Promise<string> {
  cluster.via = cluster.hosts.find((other) => other !== host)!;
  const start_ms = performance.now();
  const repair = await fault(cluster, host);
  try {
    await outcome();
    return `${((performance.now() - start_ms) / 1000).toFixed(1)} s`;
  } finally {
    await repair();
  }
}

const onPrimary =
  (fault: Fault): Round =>
  async (cluster, { primary, secondary }) =>
    `the guest wrote on ${secondary.name} after ${await during(cluster, fault, primary, () => cluster.writesOn(secondary))}`;

const onSecondary =
  (fault: Fault): Round =>
  async (cluster, { primary, secondary }) => {
    const alone = () => cluster.reports(/behind/).then(() => cluster.writesOn(primary));
    return `the guest wrote alone after ${await during(cluster, fault, secondary, alone)}`;
  };

async function continuesWithout(cluster: DrbdCluster, lost: UmlHost): Promise<void> {
  const settled = async () => {
    const jobs = await cluster.skein('job list --no-headers -o status');
    const { primary } = await cluster.place();
    return !/running|waiting|queued/.test(jobs) && primary !== lost && primary;
  };
  const primary = await cluster.until(settled, 'the jobs to end');
  await cluster.writesOn(primary);
}

/**
 * Returns a round that injects the fault during a migration, while both DRBD sides are primary. The migration
 * is slow enough for that.
 */
const inMigration =
  (fault: Fault, victim: keyof Place | 'leader'): Round =>
  async (cluster, place) => {
    const [, leader = ''] = /^(\S+) .*leader/m.exec(await cluster.skein('node list -o name,flags')) ?? [];
    const host = victim === 'leader' ? cluster.host(leader) : place[victim];
    await cluster.skein(`instance migrate -f --submit ${guest}`);
    const both = `timeout 60 sh -c 'until grep -q Primary/Primary /proc/drbd; do sleep 0.05; done'`;
    if ((await place.primary.sh(both)).code !== 0) throw new Error('the two sides were never both primary');
    const outcome = () => continuesWithout(cluster, host);
    return `${host.name} was hit, and the job was over and the guest wrote after ${await during(cluster, fault, host, outcome)}`;
  };

/**
 * The source is lost before the target's QEMU first reads the disk. DRBD freezes that read, so QEMU cannot be
 * killed.
 */
const withBlockedTarget: Round = async (cluster, { primary, secondary }) => {
  const awaitOnTarget = (condition: string) =>
    ok(secondary.sh(`timeout 60 sh -c 'until ${condition}; do sleep 0.05; done'`));
  const qemu = '-f "^[^ ]*qemu-system.* -incoming"';
  await cluster.skein(`instance migrate -f --submit ${guest}`);
  await awaitOnTarget(`pkill -STOP ${qemu}`);
  const pid = (await ok(secondary.sh(`pgrep -o ${qemu}`))).trim();
  // A slow QEMU would be killed before its first read if it continued only when DRBD has frozen. It therefore
  // continues at once, and the volume below holds that read until DRBD resumes.
  const blockRead = async () => {
    const volume = '/dev/xenvg/*.disk0_data';
    await ok(secondary.sh(`dmsetup suspend --nolockfs ${volume} && kill -CONT ${pid}`));
    try {
      // QEMU must really be blocked: it still exists a second after it was sent SIGKILL.
      const is_killed = `grep -Eqs "^(Sig|Shd)Pnd:.*[13579bdf]..$" /proc/${pid}/status`;
      await awaitOnTarget(`${is_killed} && sleep 1 && ${is_killed}`);
      await awaitOnTarget('! grep -q " s[-a][-p][-u]" /proc/drbd');
    } finally {
      await ok(secondary.sh(`dmsetup resume --noudevsync ${volume}`));
    }
  };
  const outcome = async () => {
    await Promise.all([blockRead(), continuesWithout(cluster, primary)]);
    const jobs = await cluster.skein('job list --no-headers -o summary,status,opresult');
    const [migration = '', ...repairs] = jobs.slice(jobs.lastIndexOf('INSTANCE_MIGRATE')).split('\n');
    assert.match(migration, /lost its connection to the source node/);
    assert.doesNotMatch(repairs.join('\n'), /INSTANCE_FAILOVER\S* +error/);
  };
  return `the guest wrote on ${secondary.name} after ${await during(cluster, powerLoss, primary, outcome)}`;
};

const rounds = Object.entries({
  'cut link of the primary': onPrimary(cutLink),
  'cut link of the target in a migration': inMigration(cutLink, 'secondary'),
  'frozen primary': onPrimary(freeze),
  'cut link of the source in a migration': inMigration(cutLink, 'primary'),
  'power loss of the leader in a migration': inMigration(powerLoss, 'leader'),
  'power loss of the primary': onPrimary(powerLoss),
  'power loss of the secondary': onSecondary(powerLoss),
  'frozen secondary': onSecondary(freeze),
  'power loss of the source while the target starts': withBlockedTarget,
});

async function run(cluster: DrbdCluster, first: number, count: number): Promise<void> {
  await cluster.addGuest('h1:h2');
  await cluster.checkAll();
  for (let number = first; number < first + count; number += 1) {
    const [name, round] = rounds[(number - 1) % rounds.length]!;
    await cluster.allHealthy();
    console.log(`round ${number}: ${name}`);
    console.log(`  ${await round(cluster, await cluster.place())}`);
    await cluster.checkAll();
    console.log(`  both replicas have all ${cluster.acknowledged} records`);
  }
  await cluster.removeGuest();
  console.log(`${count} rounds lost no record and left nothing behind`);
}

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '20' }, first: { type: 'string', default: '1' } },
});
requireNoObstacle(await whyNoDrbd());
const clean_ups: (() => Promise<void>)[] = [];
const cleanUp = () => Promise.all(clean_ups.splice(0).map((each) => each()));
process.once('SIGINT', () => void cleanUp().finally(() => process.exit(130)));
try {
  const cluster = await DrbdCluster.start({ after: (each) => void clean_ups.push(each) });
  await run(cluster, Number(values.first), Number(values.rounds)).catch(async (error: unknown) => {
    console.log(await cluster.describe());
    console.log((await cluster.via.skein('job', 'list', '-o', 'id,status,summary,opresult')).stdout);
    throw error;
  });
} finally {
  await cleanUp();
}
