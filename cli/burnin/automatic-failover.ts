/**
 * The automatic failover test of a burn-in, which tests a cluster with small temporary guests. It disconnects
 * a node that has only test guests, and checks that the cluster restarts them on other nodes with all their
 * data.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasDisks, isLocal, isReplicated } from '../../src/config/disk-templates.ts';
import type { OpInput } from '../../src/config/model.ts';
import { confirm } from '../runtime/confirm.ts';
import { CliError } from '../runtime/exit-status.ts';
import { awaitSync } from './guest-steps.ts';
import type { Route } from './plan.ts';
import type { Figures } from './report.ts';
import type { Run } from './run.ts';
import { TestGuest } from './test-guest.ts';

const watch_every_ms = 100;
const return_timeout_ms = 10 * 60_000;

const disconnection = ({ uuid }: Run, node_name: string): OpInput => ({
  OP_ID: 'OP_BURNIN_DISCONNECT',
  run: uuid,
  node_name,
});

const routesFrom = (routes: readonly Route[], node: string): readonly Route[] =>
  routes.filter(
    ({ home, next, template }) => home === node && next !== null && hasDisks(template) && !isLocal(template),
  );

/**
 * Refuses a node that is unsuitable for the failover test, and otherwise asks the administrator to confirm
 * the test. Call it before the burn-in begins.
 */
export async function confirmFailover(run: Run, routes: readonly Route[], node: string): Promise<void> {
  const { session, settings } = run;
  if (routesFrom(routes, node).length === 0)
    throw new CliError(
      `no test guest could fail over from node ${node}`,
      'a burn-in that includes this node, another node of its group, and a shared or replicated disk template',
    );
  if ((await session.call('status', {})).name === node)
    throw new CliError(
      `this command runs on node ${node}, so it could not watch the failover`,
      'the same command on another node',
    );
  await run.job({ ...disconnection(run, node), dry_run: true }).catch((error: Error) => {
    throw new CliError(error.message, '');
  });
  const loss = `This will disconnect ${node} from the cluster for a little longer than the failover timeout. The cluster treats that as a real failure: it raises alerts, and it may reset or power off the host if fencing is set up that way.`;
  await confirm(session, loss, settings.force === true);
}

/**
 * Polls the guest for the number of the last record that it has written to its disk, until its console fails.
 * Resolves with the time of the guest's last answer.
 */
async function watchUntilSilent(guest: TestGuest, signal: AbortSignal): Promise<number> {
  let answered_ms = performance.now();
  await guest
    .askOnce(async (client) => {
      while (!signal.aborted) {
        guest.record = (await client.status()).record;
        answered_ms = performance.now();
        await sleep(watch_every_ms);
      }
    })
    .catch(() => null);
  return answered_ms;
}

async function awaitFailover(guest: TestGuest, disconnected: Promise<number>): Promise<Figures> {
  const { run, route, name } = guest;
  const watching = new AbortController();
  const silent = watchUntilSilent(guest, watching.signal);
  try {
    guest.node = await run.retry(2 * (await disconnected), async () => {
      const { pnode } = await guest.fields('pnode');
      if (pnode !== route.home) return String(pnode);
      throw new Error(`instance ${name} was not moved; see skein ha status, and skein logs on ${route.home}`);
    });
  } finally {
    watching.abort();
  }
  await guest.status();
  const failover_ms = Math.round(performance.now() - (await silent));
  await guest.verify();
  return { failover_ms };
}

async function awaitReturn(run: Run, node: string, guests: readonly TestGuest[]): Promise<void> {
  await run.retry(return_timeout_ms, async () => {
    const [row] = await run.query('node', [node], ['health']);
    if (row?.['health'] !== 'member') throw new Error(`node ${node} has not rejoined the cluster`);
  });
  for (const guest of guests) {
    await awaitSync(guest);
    if (isReplicated(guest.route.template)) await guest.job('OP_INSTANCE_VERIFY_DISKS');
    await guest.verify();
  }
}

export async function testAutomaticFailover(run: Run, routes: readonly Route[], node: string): Promise<void> {
  const guests = routesFrom(routes, node).map((route) => new TestGuest(run, route));
  const nodes = [node];
  for (const guest of guests) {
    const started = await run.step({ subject: guest.route.template, step: 'start', nodes }, async () => {
      await guest.create();
      await guest.ask((client) => client.initialize(guest.seed));
      await awaitSync(guest);
      await guest.verify();
    });
    if (!started) return;
  }
  run.disconnected = node;
  const disconnected = run
    .job(disconnection(run, node))
    .then(({ ops }) => (ops[0]!.result as { readonly duration_ms: number }).duration_ms);
  const passed = await Promise.all(
    guests.map((guest) =>
      run.step({ subject: guest.route.template, step: 'host failure', nodes }, () =>
        awaitFailover(guest, disconnected),
      ),
    ),
  );
  const survivors = guests.filter((_guest, at) => passed[at]);
  await run.step({ subject: 'cluster', step: 'rejoin', nodes }, () => awaitReturn(run, node, survivors));
}
