/**
 * Measures how soon a new firewall rule takes effect, and how soon traffic resumes after a migration. Two
 * Linux guests on a private network ping each other.
 */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lab } from '../../cli/lab/lab.ts';
import { cliOk } from '../../test/cluster/support.ts';
import { consoleLog, runInGuest } from '../../test/cluster/support-guest.ts';
import { nowMs, sleep, until } from '../clock.ts';
import type { BenchContext } from '../figure.ts';
import { measureSeries } from '../measure.ts';
import { settled } from '../skein-lab.ts';

const ping_ms = 20;
const timeout_ms = 60_000;
const guests = [
  { name: 'one', node: 'n1', ip: '10.10.0.2', peer: '10.10.0.3' },
  { name: 'two', node: 'n2', ip: '10.10.0.3', peer: '10.10.0.2' },
] as const;

const skein = (lab: Lab, line: string, ...more: string[]): Promise<string> =>
  cliOk(lab, 'n1', [...line.split(' '), ...more]);

/** The sequence numbers of the ping replies in a console's log. */
const answersIn = (log: string): readonly number[] =>
  [...log.matchAll(/seq=(\d+) /g)].map(([, number]) => Number(number));

/**
 * Migrates guest `two`, and returns the sequence number of its last ping reply on the source. The console log
 * is opened first, because the migration deletes it.
 */
async function migrate(lab: Lab, source: string, target: string): Promise<number> {
  const log = await open(join(lab.node(source).run_dir, 'kvm/two/console.log'));
  try {
    await skein(lab, `instance migrate -f -n ${target} two`);
    return answersIn(await log.readFile('latin1')).at(-1)!;
  } finally {
    await log.close();
  }
}

async function startGuests(lab: Lab): Promise<void> {
  await settled(lab);
  await skein(lab, 'cluster modify -H kvm:migration_bandwidth=0');
  await skein(lab, 'firewall add pings --allow', 'in tcp 22');
  await skein(lab, 'network add --network 10.10.0.0/24 --overlay --dhcp --firewall pings private');
  const add = 'instance add -t sharedfile --disk 0:size=64m -o skein-busybox+default -B memory=128m';
  for (const { name, node, ip } of guests)
    await skein(lab, `${add} -n ${node} --net 0:network=private,ip=${ip} ${name}`);
  for (const { name } of guests)
    await until(`the address of ${name}`, timeout_ms, 200, async () =>
      /default/.exec(await runInGuest(lab, 'n1', name, 'ip route')),
    );
}

/**
 * Each run of `ping` is a new connection for the filter. Unlike ttyS0, /dev/console stays open after a
 * logout.
 */
async function restartPings(lab: Lab): Promise<void> {
  await Promise.all(
    guests.map(({ name, peer }) => {
      const ping = `setsid sh -c 'echo $$ >/ping; exec ping -i ${ping_ms / 1_000} ${peer}' </dev/null >/dev/console 2>&1`;
      return runInGuest(
        lab,
        'n1',
        name,
        `[ ! -e /ping ] || kill $(cat /ping); rm -f /ping; (${ping} &); until [ -s /ping ]; do :; done`,
      );
    }),
  );
}

async function measureRules(context: BenchContext, lab: Lab): Promise<void> {
  const series = measureSeries(context, 'guest-networks/a new rule is in force', 'ms', {
    kind: 'below',
    value: 1_000,
  });
  const counts = (): number[] =>
    guests.map(({ node, name }) => answersIn(consoleLog(lab, node, name)).length);
  for (let round = 0; round < context.trials; round += 1) {
    context.signal.throwIfAborted();
    if (round > 0) await skein(lab, 'firewall modify pings --remove-allow', 'in icmp');
    await skein(lab, 'firewall status');
    await restartPings(lab);
    const before = counts();
    await sleep(10 * ping_ms);
    if (counts().join() !== before.join()) throw new Error('the pings are answered without a rule');
    const began_ms = nowMs();
    const [answered_ms] = await Promise.all([
      until('answers on both hosts', timeout_ms, 5, () =>
        counts().every((count, at) => count > before[at]!) ? nowMs() : null,
      ),
      skein(lab, 'firewall modify pings --allow', 'in icmp'),
    ]);
    series.add(answered_ms - began_ms);
  }
  series.emit('from the start of the command until pings pass on both hosts');
}

/**
 * Measures how long after a migrated guest resumes its traffic flows again. A paused guest sends no pings, so
 * the lost pings show only this extra delay.
 */
async function measureMoves(context: BenchContext, lab: Lab): Promise<void> {
  const series = measureSeries(context, 'guest-networks/traffic resumes after a migrated guest', 'ms', {
    kind: 'below',
    value: 200,
  });
  let [source, target] = ['n2', 'n3'];
  for (let round = 0; round < context.trials; round += 1) {
    context.signal.throwIfAborted();
    const last = await migrate(lab, source, target);
    const since = await until('answers after the migration', timeout_ms, 50, () => {
      const later = answersIn(consoleLog(lab, target, 'two'));
      return later.length >= 25 ? later : null;
    });
    series.add((Math.max(...since) - last - new Set(since).size) * ping_ms);
    [source, target] = [target, source];
  }
  series.emit(`lost pings, at one every ${ping_ms} ms`);
}

export async function measureDelays(context: BenchContext, lab: Lab): Promise<void> {
  await startGuests(lab);
  await measureRules(context, lab);
  await measureMoves(context, lab);
}
