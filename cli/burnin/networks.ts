/**
 * Tests whether guests on different hosts reach each other. The guests exchange Ethernet frames without IP,
 * so they need no address, and cannot disturb a production network.
 */
import { burninName } from '../../src/config/burnin/names.ts';
import { hasDisks } from '../../src/config/disk-templates.ts';
import { moveToOtherNode } from './guest-steps.ts';
import type { Route, Site } from './plan.ts';
import type { Run } from './run.ts';
import { TestGuest } from './test-guest.ts';

interface Link {
  readonly subject: string;
  readonly nic: object;
  readonly mtu: number;
  /** What the administrator should check if no frame arrives. */
  readonly advice: string;
}

const ethernet_header_bytes = 14;
const small_frame_bytes = 64;
/**
 * How long to wait for the first frame to arrive. A bridge with STP forwards nothing for 30 s after a port
 * comes up.
 */
const link_timeout_ms = 45_000;
/**
 * These NIC parameters turn off the check of source addresses and the firewall, which drop frames that are
 * not IP.
 */
const unfiltered = { source_check: false, firewall: 'none' };

async function mtuOf(run: Run, network: string): Promise<number> {
  const [row] = await run.ask((session) => session.query('network', [network], false, ['mtu']));
  return Math.min(Number(row?.['mtu']) || 1500, 1500);
}

async function linksOf(run: Run, { cluster }: Site): Promise<readonly Link[]> {
  const { nic_params, privateNetwork } = run.settings;
  const links: Link[] = [];
  const { mode = cluster.nicparams['mode'], network: named } = nic_params;
  if (!named && (mode === 'routed' || mode === 'user'))
    run.skipped.push(`the default link, because guests do not share an Ethernet segment in mode ${mode}`);
  else {
    const advice =
      'check the bridges, and that the switch ports have the VLAN and accept several MAC addresses';
    const mtu = named ? await mtuOf(run, String(named)).catch(() => 1500) : 1500;
    links.push({ subject: 'bridge', nic: { ...nic_params, ...unfiltered }, mtu, advice });
  }
  if (!privateNetwork) return links;
  await run.step({ subject: 'private', step: 'create', nodes: [] }, async () => {
    const network = burninName(run.uuid);
    // The prefix is reserved for benchmarks (RFC 2544), and no guest gets an address from it.
    await run.job({
      OP_ID: 'OP_NETWORK_ADD',
      network_name: network,
      network: '198.19.255.0/24',
      skein_overlay: true,
      skein_source_check: false,
    });
    const advice = 'skein cluster verify checks the tunnel, and --no-private-network skips this test';
    links.push({ subject: 'private', nic: { network }, mtu: await mtuOf(run, network), advice });
  });
  return links;
}

async function needPath(from: TestGuest, to: TestGuest, { mtu, advice }: Link): Promise<void> {
  const ping = (bytes: number): Promise<boolean> =>
    from.askOnce((client) => client.ping(0, to.macs[0]!, bytes));
  await from.run.retry(link_timeout_ms, async () => {
    if (await ping(mtu + ethernet_header_bytes)) return;
    if (await ping(small_frame_bytes))
      throw new Error(
        `small packets arrive, but those of ${mtu} bytes do not; check the MTU between the hosts`,
      );
    throw new Error(`the guest on ${from.node} gets no answer from the guest on ${to.node}; ${advice}`);
  });
}

/**
 * Checks that two guests on neighboring nodes reach each other, both before and after they swap nodes by
 * migration.
 */
async function testPair(run: Run, route: Route, link: Link): Promise<void> {
  const here = new TestGuest(run, route);
  const there = new TestGuest(run, { ...route, home: route.next!, next: route.home });
  const place = { subject: link.subject, nodes: [here.node, there.node] };
  const passed = await run.step({ ...place, step: 'traffic' }, async () => {
    for (const guest of [here, there]) await guest.create([link.nic]);
    await needPath(here, there, link);
  });
  if (passed && run.settings.migrate)
    await run.step({ ...place, step: 'migration' }, async () => {
      for (const guest of [here, there]) await moveToOtherNode(guest, 'OP_INSTANCE_MIGRATE');
      await needPath(here, there, link);
    });
  await Promise.all([here.remove(), there.remove()]);
}

/**
 * Returns a task for each link and each pair of neighboring nodes. Call it after the disk templates were
 * tested.
 */
export async function networkTasks(
  run: Run,
  site: Site,
  routes: readonly Route[],
): Promise<readonly (() => Promise<void>)[]> {
  if (!run.settings.nics) return [];
  // Prefer the disk templates with the fewest failures, so that a storage fault is not also reported as a
  // network fault.
  const failuresOf = ({ template }: Route): number =>
    run.results.filter(({ subject, error }) => subject === template && error !== null).length;
  const usable = routes
    .filter(({ template, next }) => hasDisks(template) && next !== null)
    .sort((a, b) => failuresOf(a) - failuresOf(b));
  if (!routes.some(({ template }) => hasDisks(template)))
    run.skipped.push('networks, because a test guest needs a disk for that');
  if (usable.length === 0) return [];
  const pairs = [...Map.groupBy(usable, ({ home, next }) => [home, next].sort().join()).values()];
  return (await linksOf(run, site)).flatMap((link) =>
    pairs.map(
      ([route]) =>
        () =>
          testPair(run, route!, link),
    ),
  );
}
