/** The methods of the local API behind `skein alert`. */
import * as z from 'zod';
import { type AlertTarget, severity } from '../../config/alerts/alert-schemas.ts';
import { most_secret_bytes } from '../../config/limits.ts';
import type { Message, NotifySettings } from '../../drivers/notify/types.ts';
import { ApiFailure } from '../api/api-server.ts';
import { propose } from '../api/member-calls.ts';
import { clusterMethod, no_params } from '../api/method.ts';
import { readState } from '../api/read-state.ts';
import { type HealthDeps, readHealth } from '../health/health-methods.ts';
import type { Health } from '../health/health-types.ts';
import type { Member } from '../member-types.ts';
import type { DeliveryFailure, TargetStatus, TestResult } from './alert-types.ts';
import { owedTo, type Sender, testMessage } from './message.ts';
import { destinationOf, formatOf, parseSettings } from './target-settings.ts';

/** Resolves with the recipients that were refused. */
type Post = (target: AlertTarget, write: (sender: Sender) => Message) => Promise<readonly string[]>;

const leader_timeout_ms = 2_000;

async function targetStatus(
  { state, leader }: Member,
  has_leader: boolean,
): Promise<readonly TargetStatus[]> {
  const targets = state.list('alert_targets');
  const options = { timeout_ms: leader_timeout_ms, repeat: true };
  const failures = new Map<string, DeliveryFailure>(
    has_leader && targets.length > 0 ? await leader.call('alerts.failures', {}, options).catch(() => []) : [],
  );
  return targets.map((target) => {
    const { name, kind, destination, min_severity, sent_at, delivered, uuid } = target;
    const pending = owedTo(target, delivered, state.list('alerts')).length;
    const format = kind === 'webhook' ? (target.format ?? 'json') : null;
    return {
      name,
      kind,
      format,
      destination,
      min_severity,
      sent_at,
      pending,
      failure: failures.get(uuid) ?? null,
    };
  });
}

async function testTarget(post: Post, target: AlertTarget): Promise<TestResult> {
  const error = await post(target, testMessage).then(
    (refused) => (refused.length === 0 ? null : `the server refused ${refused.join(', ')}`),
    (failure: Error) => failure.message,
  );
  return { name: target.name, error };
}

type AlertListing = Pick<Health, 'problems' | 'problems_omitted' | 'stale_s'> & {
  raised: readonly string[];
  targets: readonly TargetStatus[];
};
type AlertDeps = HealthDeps & { readonly post: Post };

export const alert_methods = {
  'alert.target-add': clusterMethod({
    params: z.object({ name: z.string(), min_severity: severity, settings: z.custom<NotifySettings>() }),
    access: 'root',
    async run({ member }: AlertDeps, { name, min_severity, settings: given }) {
      const settings = parseSettings(given);
      const json = JSON.stringify(settings);
      if (Buffer.byteLength(json) > most_secret_bytes)
        throw new ApiFailure(
          'invalid',
          `the settings and the CA certificate together exceed ${most_secret_bytes} bytes`,
        );
      await readState(member, false);
      const target = {
        ...{ name, uuid: member.env.uuid(), min_severity, kind: settings.kind },
        ...formatOf(settings),
        destination: destinationOf(settings),
        settings: await member.seal(json),
      };
      await propose(member, { type: 'alert-target-add', time: member.env.wall_s(), target });
      return null;
    },
  }),
  'alert.target-remove': clusterMethod({
    params: z.object({ name: z.string() }),
    access: 'root',
    async run({ member }: AlertDeps, { name }) {
      await propose(member, { type: 'alert-target-remove', time: member.env.wall_s(), name });
      return null;
    },
  }),
  /** Needs no leader. `raised` has the ids of the problems that have become alerts. */
  'alert.list': clusterMethod({
    params: no_params,
    access: 'root',
    async run({ member, collector }: AlertDeps): Promise<AlertListing> {
      const { problems, problems_omitted, stale_s } = await readHealth(member, collector);
      const raised = problems
        .map(({ id }) => id)
        .filter((id) => member.state.get('alerts', id)?.resolved_at === null);
      return {
        problems,
        problems_omitted,
        stale_s,
        raised,
        targets: await targetStatus(member, stale_s === null),
      };
    },
  }),
  /** Sends a test message from this node to the named targets, or to all. */
  'alert.test': clusterMethod({
    params: z.object({ names: z.array(z.string()).max(100) }),
    access: 'root',
    async run({ member, collector, post }: AlertDeps, { names }) {
      // This waits for a target that was just added, but needs no leader.
      const { self } = await collector.read();
      const unknown = names.find((name) => member.state.get('alert_targets', name) === undefined);
      if (unknown !== undefined)
        throw new ApiFailure(
          'not-found',
          `there is no alert target ${JSON.stringify(unknown)}`,
          'skein alert target list',
        );
      const targets = member.state
        .list('alert_targets')
        .filter(({ name }) => names.length === 0 || names.includes(name));
      if (targets.length === 0)
        throw new ApiFailure('not-found', 'there is no alert target', 'skein alert target add --help');
      return {
        node: self.name,
        results: await Promise.all(targets.map((target) => testTarget(post, target))),
      };
    },
  }),
};
