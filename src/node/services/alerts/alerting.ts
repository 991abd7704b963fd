/**
 * Starts the health report and the alerting on a node. Both are independent of the code that performs
 * failovers, so a slow alert target (a webhook or mail server) cannot delay a failover. While there is no
 * target, no timer runs here.
 */

import type { AlertTarget } from '../../../config/alerts/alert-schemas.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Message, Notify } from '../../../drivers/notify/types.ts';
import { startTask } from '../../../runtime/task.ts';
import type { ApiHandler } from '../../base/api/api-server.ts';
import { manualUrl } from '../../base/api/manual-url.ts';
import { bindMethods } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import { site_status_methods } from '../../local/sites/status/status-methods.ts';
import { createFactCollector } from '../health/collect-facts.ts';
import { health_methods } from '../health/health-methods.ts';
import { alert_methods } from './alert-methods.ts';
import type { CourierPorts } from './courier.ts';
import { createLeaderAlerts, type LeaderAlerts } from './leader-alerts.ts';
import { alertMessage, type Sender } from './message.ts';
import { createOutageWatch } from './outage-watch.ts';
import { settingsOf } from './stored-target.ts';

export interface Alerting {
  readonly methods: ReadonlyMap<string, ApiHandler>;
  stop(): void;
}

const check_interval_ms = 2_000;

/** Calls `check` periodically while there are alert targets. Returns a function that stops it. */
function whileTargets(
  { env, state, onApplied }: Member,
  name: string,
  check: () => Promise<void>,
): () => void {
  const cluster = () => (state.count('alert_targets') > 0 ? state.get('cluster', cluster_key) : undefined);
  const task = startTask(env, name, {
    first_ms: null,
    every_ms: () => (cluster() ? check_interval_ms * timeScale(cluster()!) : null),
    on_failure: ['info', 'cannot update the alerts; retrying'],
    run: () => (cluster() ? check() : null),
  });
  function wake(): void {
    if (task.isIdle() && cluster()) task.wake(check_interval_ms);
  }
  const off = onApplied(wake);
  wake();
  return () => {
    task.stop();
    off();
  };
}

export function startAlerting(member: Member, notify: Notify): Alerting {
  const { env, state, replica } = member;
  const collector = createFactCollector(member);
  let leading: LeaderAlerts | null = null;

  async function post(target: AlertTarget, write: (sender: Sender) => Message): Promise<readonly string[]> {
    const settings = settingsOf(member, target);
    const node = state.get('nodes', member.node_uuid)?.name ?? member.options.name;
    return notify(settings, write({ cluster: member.file.cluster_name, node, time: env.wall_s() }));
  }
  const send: CourierPorts['send'] = async (target, alerts) => {
    const manual_url = manualUrl(member.options.rapi, state.get('nodes', member.node_uuid)?.primary_ip);
    // Refused recipients are only logged, because a retry would send the mail again to those who already have
    // it.
    const refused = await post(target, (sender) => alertMessage(sender, alerts, manual_url));
    if (refused.length > 0)
      env.log('warn', 'the mail server refused some recipients', { target: target.name, refused });
  };

  async function lead(): Promise<void> {
    const { role, established, term } = replica.status();
    if (role !== 'leader' || !established) leading = null;
    else if (leading?.term !== term) leading = createLeaderAlerts(member, collector, send, term);
    await leading?.look();
  }

  member.mesh.handle('alerts.failures', async () => leading?.courier.failures() ?? []);
  const stops = [
    whileTargets(member, 'alerts', lead),
    whileTargets(member, 'quorum-alert', createOutageWatch(member, collector, send)),
  ];
  return {
    methods: bindMethods(
      { ...health_methods, ...site_status_methods, ...alert_methods },
      { member, collector, post },
    ),
    stop() {
      for (const stop of stops) stop();
    },
  };
}
