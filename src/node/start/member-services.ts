/**
 * Starts the services that an agent in a cluster offers to users and to monitoring. None of them can end the
 * agent by failing.
 */

import { join } from 'node:path';
import { notify } from '../../drivers/notify/notify.ts';
import type { ApiHandler } from '../base/api/api-server.ts';
import type { Member } from '../base/member-types.ts';
import { keepSsconf } from '../local/hooks/ssconf-files.ts';
import { startAcme } from '../services/acme/renewal-loop.ts';
import { startAlerting } from '../services/alerts/alerting.ts';
import { memberMethods } from '../services/api/api-methods.ts';
import { Audit } from '../services/audit/audit.ts';
import type { ChangeWatcher, Recorder } from '../services/audit/record.ts';
import { startMonitor } from '../services/monitor/monitor.ts';
import { runRapi } from '../services/rapi/rapi.ts';
import { keepAuthority } from '../services/rapi/tls/member-authority.ts';
import { keepConfirmingUsers } from '../services/sign-on/renewals.ts';
import type { Service, ServiceSpec } from './supervision/services.ts';
import type { Supervisor } from './supervision/supervisor.ts';

export const local_api = 'local API';
const remote_api = 'remote API and web interface';

export interface MemberServicesDeps {
  readonly member: Member;
  readonly supervisor: Supervisor;
  readonly version: string;
  /** All methods of the agent, for the remote API. */
  readonly methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'>;
}

export interface MemberServices {
  method(name: string): ApiHandler | undefined;
  readonly record: Recorder;
  readonly watchChanges: ChangeWatcher;
  certificate: ReturnType<typeof runRapi>['certificate'];
  /** Stops the services that act for the cluster on their own initiative: alerts and ACME. */
  retire(): Promise<void>;
  /** Stops all services except the two that {@link close} stops. */
  stopServing(): Promise<void>;
  /** Call it when no more requests arrive, and while the member can still send the last records. */
  closeAudit(): Promise<void>;
  /** Stops the audit trail and the monitoring. */
  close(): Promise<void>;
}

export function startMemberServices(deps: MemberServicesDeps): MemberServices {
  const { member, supervisor, version } = deps;
  const { options } = member;
  const start = <Running>(spec: Omit<ServiceSpec<Member, Running>, 'parts'>): Service<Running> =>
    supervisor.start({ ...spec, parts: member });
  const startLoop = (name: string, begin: (view: Member) => () => void): Service<() => void> =>
    start({ name, start: begin, stop: (stop) => stop() });

  const monitor = start({ name: 'monitoring', start: startMonitor, stop: (running) => running.close() });
  const audit = start({
    name: 'audit trail',
    start: (view) => new Audit(view),
    stop: (running) => running.stop(),
    keeps_running: true,
  });
  const record: Recorder = async (event) => audit.latest()?.record(event);
  const watchChanges: ChangeWatcher = async (method, params) => audit.latest()?.watchCall(method, params);
  const alerts = start({
    name: 'alerts',
    start: (view) => startAlerting(view, notify),
    stop: (running) => running.stop(),
  });
  const api = start({ name: local_api, start: memberMethods, stop: () => undefined, keeps_running: true });
  const acme = startLoop('ACME', startAcme);
  const sign_on = startLoop('sign-on', keepConfirmingUsers);
  const ssconf = startLoop('ssconf files', keepSsconf);
  const rapi = start({
    name: remote_api,
    start(view) {
      if (!options.rapi?.ssl) keepAuthority(view, join(options.data_dir, 'rapi'));
      if (!options.rapi) return null;
      return runRapi(view, options.rapi, deps.methods, version, {
        audit: record,
        watchChanges,
        hasUsedAllowance: (actor) => audit.latest()?.hasUsedAllowance(actor) ?? false,
        onObstacle: (error) => supervisor.setObstacle(remote_api, error),
      });
    },
    stop: (running) => running?.close(),
    keeps_running: true,
  });
  const stop = async (...services: readonly Service<unknown>[]): Promise<void> =>
    void (await Promise.all(services.map((service) => service.stop())));

  return {
    method: (name) =>
      alerts.latest()?.methods.get(name) ?? monitor.latest()?.methods.get(name) ?? api.latest()?.get(name),
    record,
    watchChanges,
    certificate: async () => rapi.latest()?.certificate() ?? null,
    retire: () => stop(alerts, acme),
    stopServing: () => stop(sign_on, ssconf, alerts, acme, rapi, api),
    closeAudit: () => stop(audit),
    close: () => stop(audit, monitor),
  };
}
