/** The life of an agent: it starts its member if this host is in a cluster, and serves the APIs either way. */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { notify } from '../../drivers/notify/notify.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import { type ApiHandler, startApiServer } from '../base/api/api-server.ts';
import { bindMethods } from '../base/api/method.ts';
import { RequestScheduler } from '../base/api/request-scheduler.ts';
import type { CrashPoint } from '../base/host/crash-point.ts';
import type { Host } from '../base/host/host.ts';
import { nodeVersionWarning } from '../base/host/node-version.ts';
import { keepCopy, setImageAside } from '../base/host/real-disk.ts';
import type { Member } from '../base/member-types.ts';
import { endGuests } from '../cluster/membership/end-guests.ts';
import { type MemberFile, readMemberFile, removeMemberFile } from '../cluster/membership/member-file.ts';
import {
  onSuperseded,
  type RecoverApiDeps,
  recoverMethods,
  superseded_next,
  supersededText,
} from '../cluster/recovery/recover-api.ts';
import { completePending } from '../cluster/recovery/recover-store.ts';
import { keepSsconf, removeSsconf } from '../local/hooks/ssconf-files.ts';
import { startAcme } from '../services/acme/renewal-loop.ts';
import { type Alerting, startAlerting } from '../services/alerts/alerting.ts';
import { haNotice, startStatusPage } from '../services/api/agent-status.ts';
import { memberMethods, withoutCluster } from '../services/api/api-methods.ts';
import { host_methods, serveHostReports } from '../services/api/methods/host-methods.ts';
import { log_methods } from '../services/api/methods/log-methods.ts';
import { membershipMethods } from '../services/api/methods/membership-methods.ts';
import { Audit } from '../services/audit/audit.ts';
import { auditedMethods } from '../services/audit/calls.ts';
import type { ChangeWatcher, Recorder } from '../services/audit/record.ts';
import { type Monitor, startMonitor } from '../services/monitor/monitor.ts';
import { type Rapi, runRapi } from '../services/rapi/rapi.ts';
import { keepAuthority } from '../services/rapi/tls/member-authority.ts';
import { keepConfirmingUsers } from '../services/sign-on/renewals.ts';
import type { HostDrivers } from './make-drivers.ts';
import { startMember } from './member.ts';

export interface AgentDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly version: string;
  /** Tests only; null in a real agent. */
  readonly crash: CrashPoint | null;
  /** Ends the process: the keeper starts it again, into its new life. */
  exit(code: number): void;
}

export interface Agent {
  close(): Promise<void>;
}

export async function startAgent(deps: AgentDeps): Promise<Agent> {
  const { options, env, keeper, host } = deps;
  await mkdir(options.data_dir, { recursive: true, mode: 0o700 });
  const requests = new RequestScheduler(env, setImmediate);
  let member: Member | null = null;
  let rapi: Rapi | null = null;
  let alerting: Alerting | null = null;
  let monitor: Monitor | null = null;
  let audit: Audit | null = null;
  const record: Recorder = async (event) => audit?.record(event);
  const watchChanges: ChangeWatcher = async (method, params) => audit?.watchCall(method, params);
  let stopAcme: () => void = () => undefined;
  let endConfirming: () => void = () => undefined;
  let endSsconf: () => void = () => undefined;
  /** The membership of a host that stands down: its cluster was recovered without it. */
  let stood: MemberFile | null = null;
  let restarting = false;
  const node_warning = nodeVersionWarning(process.version);
  if (node_warning) env.log('warn', node_warning);
  let outside: ReadonlyMap<string, ApiHandler> = new Map();
  let methods = outside;
  /** Looks the method up at each call: founding and joining change what there is. */
  const current: ReadonlyMap<string, ApiHandler> = {
    get: (name: string) => methods.get(name),
    has: (name: string) => methods.has(name),
  } as ReadonlyMap<string, ApiHandler>;

  const recovery: RecoverApiDeps = {
    env,
    host,
    member: () => member,
    stood: () => stood,
    async stop() {
      const stopped = member;
      member = null;
      methods = outside;
      // No other membership may begin here until the agent has restarted.
      restarting = true;
      endConfirming();
      endSsconf();
      alerting?.stop();
      stopAcme();
      await rapi?.close();
      await monitor?.close();
      await audit?.stop();
      await stopped?.close(false);
    },
    keepCopy: (name) => keepCopy(options.data_dir, name),
    exit: deps.exit,
  };

  const superseded = onSuperseded(recovery);

  async function begin(file: MemberFile): Promise<Member> {
    member = await startMember({
      options,
      env,
      requests,
      host,
      keeper,
      drivers: deps.drivers,
      file,
      version: deps.version,
      crash: deps.crash,
      setImageAside: () => setImageAside(options.data_dir),
      certificate: async () => rapi?.certificate() ?? null,
      left(reason) {
        // What is left of its state is nothing to answer from.
        methods = outside;
        leave(reason, Number.POSITIVE_INFINITY).catch((error: Error) =>
          env.fatal(
            `this host has left the cluster, but cannot delete its membership data: ${error.message}`,
            error,
          ),
        );
      },
      superseded,
      restart(reason) {
        env.log('warn', 'restarting the agent', { reason });
        deps.exit(0);
      },
    });
    monitor = startMonitor(member);
    audit = new Audit(member);
    member.mesh.handle('rapi.certificate', async () => rapi?.certificate() ?? null);
    serveHostReports(member, view);
    alerting = startAlerting(member, notify);
    methods = new Map([...host_handlers, ...memberMethods(member), ...monitor.methods, ...alerting.methods]);
    stopAcme = startAcme(member);
    endConfirming = keepConfirmingUsers(member);
    endSsconf = keepSsconf(member);
    if (!options.rapi?.ssl) keepAuthority(member, join(options.data_dir, 'rapi'));
    if (options.rapi)
      rapi = runRapi(member, options.rapi, current, deps.version, {
        audit: record,
        watchChanges,
        hasUsedAllowance: (actor) => audit?.hasUsedAllowance(actor) ?? false,
      });
    return member;
  }

  /** Guests first, membership after: a host that dies in between is still a member, and ends them when asked again. */
  async function leave(reason: string, tries: number): Promise<void> {
    env.log('warn', 'leaving the cluster', { reason });
    alerting?.stop();
    stopAcme();
    await member?.retire(reason);
    await endGuests({ env, hypervisors: deps.drivers.hypervisors }, tries);
    await removeMemberFile(host.membership);
    // After the answer to whoever asked.
    env.after(50, () => deps.exit(0));
  }

  const { version: node_version, pid, ppid: keeper_pid } = process;
  const view = {
    ...deps,
    runtime: { node_version, pid, keeper_pid },
    member: () => member,
    stood: () => stood,
  };
  const host_handlers = new Map<string, ApiHandler>([
    ...bindMethods(host_methods, view),
    ...bindMethods(log_methods, view),
    ...membershipMethods({ ...view, restarting: () => restarting, begin, leave }),
    ...recoverMethods(recovery),
  ]);
  outside = new Map([...host_handlers, ...withoutCluster(view.stood)]);
  methods = outside;

  const found_file = await readMemberFile(host.membership);
  const file = found_file && (await completePending(host, found_file));
  if (file?.superseded) {
    stood = file;
    env.log('error', supersededText(file), { next: superseded_next });
  } else if (file) await begin(file);
  else await removeSsconf(options.run_dir);
  const server = await startApiServer(
    join(options.run_dir, 'api.sock'),
    auditedMethods(current, record, watchChanges),
    env,
    () => (member ? haNotice(member) : ''),
    requests,
  );
  const status_page = await startStatusPage(deps, view.member);
  env.log('info', 'agent is up', {
    name: options.name,
    peer_id: host.peer_id,
    in_cluster: file !== null,
    boot: keeper.boot,
  });

  return {
    async close() {
      await status_page?.close();
      endConfirming();
      endSsconf();
      alerting?.stop();
      stopAcme();
      await rapi?.close();
      await server.close();
      await audit?.stop();
      await Promise.all([monitor?.close(), member?.close(true)]);
    },
  };
}
