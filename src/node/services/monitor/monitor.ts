/**
 * Starts the monitoring on a node: the periodic sampling of resource usage, its history, a server with the
 * API of Ganeti's monitoring agent, and the methods that serve the figures.
 */

import { join } from 'node:path';
import { readHostCounters } from '../../../drivers/host/host-counters.ts';
import { within } from '../../../runtime/within.ts';
import type { ApiHandler } from '../../base/api/api-server.ts';
import { bindMethods } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import { gatherUsage } from './cluster-usage.ts';
import { sharedFor } from './collector.ts';
import { Histories } from './history.ts';
import { readHistoryFile, writeHistoryFile } from './history-file.ts';
import { ownLoadParts, ownPeriodParts } from './measured-load.ts';
import { MondCollectors } from './mond/collectors.ts';
import { answerMond } from './mond/routes.ts';
import { startMondServer } from './mond/server.ts';
import { watchPools } from './pools.ts';
import { nodeFacts } from './prometheus/node-facts.ts';
import { roundedAll } from './rates.ts';
import { ratesBetween, type Sampler, startSampler } from './sampler.ts';
import { usage_methods } from './usage-methods.ts';
import { instance_series, node_series } from './usage-types.ts';

/** A host that crashes loses at most this much of its history. */
const save_every_s = 600;
/** Clients that ask at about the same time share one round of calls to the nodes. */
const usage_cache_ms = 1_000;

type Pools = ReturnType<typeof watchPools>;

export interface Monitor {
  /** The handlers of the monitoring methods in the local API. */
  readonly methods: ReadonlyMap<string, ApiHandler>;
  close(): Promise<void>;
}

function servePeers(member: Member, sampler: Sampler, histories: Histories, pools: Pools): void {
  member.mesh.handle('usage.latest', async () => {
    const { before, now } = await sampler.latest();
    const { node, guests } = ratesBetween(before, now);
    const time = now.wall_s;
    return {
      node: { time, cpus: now.host.busy_s.length, ...roundedAll(node), pools: pools() },
      instances: guests.map(([{ uuid, vcpus }, figures]) => ({ uuid, time, vcpus, ...roundedAll(figures) })),
    };
  });
  member.mesh.handle('usage.history', async (_from, { uuid, grid }) => histories.read(uuid, grid));
  member.mesh.handle('usage.load', async () => ownLoadParts(histories, member.env.wall_s()));
  member.mesh.handle('usage.load-periods', async () => ownPeriodParts(histories, member.env.wall_s()));
}

export function startMonitor(member: Member): Monitor {
  const { env, options, drivers, node_uuid } = member;
  const path = join(options.data_dir, 'history');
  const histories = new Histories(member.env.now_ms);
  const loaded = readHistoryFile(path).then((saved) => histories.load(saved));
  let saving: Promise<void> | null = null;
  const save = (): Promise<void> =>
    (saving ??= loaded
      .then(() => writeHistoryFile(path, histories.save()))
      .catch((error: Error) => env.log('warn', 'cannot save the history', { error: error.message }))
      .finally(() => {
        saving = null;
      }));

  const sampler: Sampler = startSampler({
    env,
    readHost: readHostCounters,
    readGuests: new Map(
      [...drivers.hypervisors].flatMap(([name, { usage }]) => (usage ? [[name, usage]] : [])),
    ),
    onStep(time_s, before, now) {
      collectors.record(now);
      if (before === undefined) return;
      const { node, guests } = ratesBetween(before, now);
      histories.add(node_uuid, node_series, time_s, node);
      for (const [{ uuid }, figures] of guests) histories.add(uuid, instance_series, time_s, figures);
      if (time_s % save_every_s === 0) void save();
    },
  });
  const collectors = new MondCollectors(member, sampler);
  const stopMond =
    options.mond &&
    startMondServer(env, options.mond, async (url) => {
      const body = whyMondIsClosed(member, options.mond_by_default === true);
      return body === null ? answerMond(url, collectors.active(), env.wall_s) : { status: 403, body };
    });
  const pools = watchPools(member);
  servePeers(member, sampler, histories, pools);

  return {
    methods: bindMethods(usage_methods, {
      member,
      usage: sharedFor(env, usage_cache_ms, () => gatherUsage(member)),
      facts: () => nodeFacts(member, async () => (await sampler.latest()).now, pools()),
    }),
    async close() {
      sampler.stop();
      stopMond?.();
      // A disk that hangs must not keep the agent from stopping.
      await within(env.after, save(), 1_000, 'saving the history').catch(() => undefined);
    },
  };
}

function whyMondIsClosed({ state }: Member, by_default: boolean): string | null {
  if (state.count('projects') > 0)
    return 'This interface has no authentication, so it is closed while the cluster has projects';
  return by_default && state.get('cluster', 'cluster')?.require_authentication
    ? 'The cluster requires authentication: set SKEIN_MOND_LISTEN to use this interface'
    : null;
}
