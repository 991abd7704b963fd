/**
 * Starts and stops the agent, which is Skein's daemon on each host. It starts the cluster member (the Raft
 * replica and all that depends on it) if this host is in a cluster, and serves the APIs in either case.
 */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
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
import { removeSsconf } from '../local/hooks/ssconf-files.ts';
import { haNotice, startStatusPage } from '../services/api/agent-status.ts';
import { withoutCluster } from '../services/api/api-methods.ts';
import { host_methods, serveHostReports } from '../services/api/methods/host-methods.ts';
import { log_methods } from '../services/api/methods/log-methods.ts';
import { membershipMethods } from '../services/api/methods/membership-methods.ts';
import { auditedMethods } from '../services/audit/calls.ts';
import type { ChangeWatcher, Recorder } from '../services/audit/record.ts';
import type { HostDrivers } from './make-drivers.ts';
import { startMember } from './member.ts';
import { local_api, type MemberServices, startMemberServices } from './member-services.ts';
import type { Supervisor } from './supervision/supervisor.ts';

export interface AgentDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly version: string;
  readonly supervisor: Supervisor;
  /** The crash injection for tests. Null in production. */
  readonly crash: CrashPoint | null;
  /** Ends the process. The keeper (the host's supervisor process) then starts a new agent. */
  exit(code: number): void;
}

export interface Agent {
  close(): Promise<void>;
}

export async function startAgent(deps: AgentDeps): Promise<Agent> {
  const { options, env, keeper, host, supervisor } = deps;
  await mkdir(options.data_dir, { recursive: true, mode: 0o700 });
  const requests = new RequestScheduler(env, setImmediate);
  let member: Member | null = null;
  let services: MemberServices | null = null;
  const record: Recorder = async (event) => services?.record(event);
  const watchChanges: ChangeWatcher = async (method, params) => services?.watchChanges(method, params);
  /**
   * The content of `member.json` if this host has stopped taking part, because its cluster was recovered
   * without it.
   */
  let stood: MemberFile | null = null;
  let restarting = false;
  const node_warning = nodeVersionWarning(process.version);
  if (node_warning) env.log('warn', node_warning);
  let outside: ReadonlyMap<string, ApiHandler> = new Map();
  let methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'> = outside;
  /**
   * Looks the method up at each call, because the set of methods changes when the host creates or joins a
   * cluster.
   */
  const current: ReadonlyMap<string, ApiHandler> = {
    get: (name: string) => methods.get(name),
    has: (name: string) => methods.get(name) !== undefined,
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
      // This host must not create or join a cluster until the agent has restarted.
      restarting = true;
      await services?.stopServing();
      await services?.close();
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
      services: supervisor,
      host,
      keeper,
      drivers: deps.drivers,
      file,
      version: deps.version,
      crash: deps.crash,
      setImageAside: () => setImageAside(options.data_dir),
      certificate: async () => services?.certificate() ?? null,
      left(reason) {
        // Stop answering from the remaining state, which is no longer valid.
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
    member.mesh.handle('rapi.certificate', async () => services?.certificate() ?? null);
    serveHostReports(member, view);
    const started = startMemberServices({ member, supervisor, version: deps.version, methods: current });
    services = started;
    methods = { get: (name) => started.method(name) ?? host_handlers.get(name) };
    return member;
  }

  /**
   * Stops the guests before it deletes `member.json`. A host that crashes in between is still a member, and
   * stops them when it is asked to leave again.
   */
  async function leave(reason: string, tries: number): Promise<void> {
    env.log('warn', 'leaving the cluster', { reason });
    await Promise.all([services?.retire(), member?.retire(reason)]);
    await endGuests({ env, hypervisors: deps.drivers.hypervisors }, tries);
    await removeMemberFile(host.membership);
    // Exit after a delay, so that the answer reaches the caller first.
    env.after(50, () => deps.exit(0));
  }

  const { version: node_version, pid, ppid: keeper_pid } = process;
  const view = {
    ...deps,
    runtime: { node_version, pid, keeper_pid },
    member: () => member,
    stood: () => stood,
  };
  // These methods use the agent's core directly, and some of them start it. They therefore run outside the
  // supervised service that received the call.
  const inCore = ([name, handler]: readonly [string, ApiHandler]): [string, ApiHandler] => [
    name,
    (...args) => supervisor.outside(() => handler(...args)),
  ];
  const host_handlers = new Map<string, ApiHandler>(
    [
      ...bindMethods(host_methods, view),
      ...bindMethods(log_methods, view),
      ...membershipMethods({ ...view, restarting: () => restarting, begin, leave }),
      ...recoverMethods(recovery),
    ].map(inCore),
  );
  outside = new Map([...host_handlers, ...withoutCluster(view.stood)]);
  methods = outside;

  const found_file = await readMemberFile(host.membership);
  const file = found_file && (await completePending(host, found_file));
  if (file?.superseded) {
    stood = file;
    env.log('error', supersededText(file), { next: superseded_next });
  } else if (file) await begin(file);
  else await removeSsconf(options.run_dir);
  const server = await supervisor.inside(local_api, () =>
    startApiServer(
      join(options.run_dir, 'api.sock'),
      auditedMethods(current, record, watchChanges, requests.nextTurn),
      env,
      () => (member ? haNotice(member) : ''),
      requests,
    ),
  );
  const status_page = await supervisor.inside('status page', () => startStatusPage(deps, view.member));
  env.log('info', 'agent is up', {
    name: options.name,
    peer_id: host.peer_id,
    in_cluster: file !== null,
    boot: keeper.boot,
  });

  return {
    async close() {
      await status_page?.close();
      await services?.stopServing();
      await server.close();
      await services?.closeAudit();
      await Promise.all([services?.close(), member?.close(true)]);
    },
  };
}
