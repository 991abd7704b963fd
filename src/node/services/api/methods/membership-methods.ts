/**
 * API methods that create, join and leave a cluster. Creating and joining write `member.json` last, so that a
 * crash on the way leaves a host that is in no cluster and can try again.
 */

import * as z from 'zod';
import type { KeeperClient } from '../../../../keeper/keeper-client.ts';
import type { Env } from '../../../../runtime/env.ts';
import type { AgentOptions } from '../../../base/agent-options.ts';
import { ApiFailure, type ApiHandler } from '../../../base/api/api-server.ts';
import { bindMethods, hostMethod, type Input } from '../../../base/api/method.ts';
import type { Drivers } from '../../../base/host/drivers.ts';
import type { Host } from '../../../base/host/host.ts';
import type { Member } from '../../../base/member-types.ts';
import { found } from '../../../cluster/membership/bootstrap.ts';
import type { init_schema } from '../../../cluster/membership/init-command.ts';
import { type join_schema, joinCluster, parseJoining } from '../../../cluster/membership/joining.ts';
import { refuseWhileKnown } from '../../../cluster/membership/leave-check.ts';
import { type MemberFile, removeMemberFile } from '../../../cluster/membership/member-file.ts';
import { superseded_next, supersededText } from '../../../cluster/recovery/recover-api.ts';

const join_timeout_ms = 60_000;
const init_timeout_ms = 20_000;
const leave_tries = 5;

export interface MembershipMethodsDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly keeper: Pick<KeeperClient, 'boot' | 'boot_id'>;
  readonly drivers: Pick<Drivers, 'switches'>;
  member(): Member | null;
  /**
   * Returns the former membership of this host if its cluster was rebuilt without it by `cluster recover`,
   * and otherwise null.
   */
  stood(): MemberFile | null;
  /**
   * Returns whether `cluster recover` has stopped this host's part in the cluster, and the agent is about to
   * restart.
   */
  restarting(): boolean;
  begin(file: MemberFile): Promise<Member>;
  leave(reason: string, tries: number): Promise<void>;
  exit(code: number): void;
}

interface Membership extends MembershipMethodsDeps {
  /** Whether this host is creating or joining a cluster right now. */
  changing: boolean;
  /**
   * A random ID by which the leader recognizes a repeated attempt of this agent to join. See `JoiningDeps`.
   */
  life: string;
}

export function membershipMethods(deps: MembershipMethodsDeps): ReadonlyMap<string, ApiHandler> {
  return bindMethods(membership_methods, { ...deps, changing: false, life: deps.env.uuid() });
}

/**
 * Starts a new membership. If that fails, for example because its port is taken, the member file is removed,
 * so that the next start of the agent does not try it again.
 */
async function beginNew(deps: Membership, file: MemberFile): Promise<Member> {
  try {
    return await deps.begin(file);
  } catch (error) {
    await removeMemberFile(deps.host.membership);
    // Restart the agent to close whatever the failed attempt has opened.
    deps.env.after(100, () => deps.exit(1));
    throw new ApiFailure(
      'unavailable',
      `the agent cannot start as a cluster member: ${(error as Error).message}`,
    );
  }
}

async function exclusively<T>(deps: Membership, act: () => Promise<T>): Promise<T> {
  const [member, stood] = [deps.member(), deps.stood()];
  if (member)
    throw new ApiFailure(
      'exists',
      `this host is already a member of cluster ${member.file.cluster_name}`,
      'skein status; if it was removed from that cluster while it was down: skein node leave --force',
    );
  if (stood) throw new ApiFailure('exists', supersededText(stood), superseded_next);
  if (deps.changing || deps.restarting())
    throw new ApiFailure('refused', 'this host is being set up by another command', 'skein status');
  deps.changing = true;
  try {
    return await act();
  } finally {
    deps.changing = false;
  }
}

export const membership_methods = {
  /**
   * Creates a cluster with this host as its only node. Like `cluster.join`, it refuses a host that is already
   * in a cluster before it validates the parameters.
   */
  'cluster.init': hostMethod({
    params: z.custom<Input<typeof init_schema>>(),
    access: 'root',
    run: (deps: Membership, params): Promise<{ uuid: string; primary_ip?: string | undefined }> =>
      exclusively(deps, async () => {
        const { options, env, host, keeper } = deps;
        const file = await found(
          { options, env, host, drivers: deps.drivers, boot: keeper.boot, boot_id: keeper.boot_id },
          params,
        );
        const started = await beginNew(deps, file);
        const founded = () => started.state.get('cluster', 'cluster') !== undefined;
        await until(started, init_timeout_ms, founded, 'the cluster to be created');
        return {
          uuid: file.cluster_uuid,
          primary_ip: started.state.get('nodes', file.node_uuid)?.primary_ip,
        };
      }),
  }),
  /** Joins this host to the cluster that issued the token. Resolves when it is a member and has caught up. */
  'cluster.join': hostMethod({
    params: z.custom<Input<typeof join_schema>>(),
    access: 'root',
    run: (deps: Membership, params) =>
      exclusively(deps, async () => {
        const { options, env, host, keeper, life } = deps;
        const joining = parseJoining({ options, env }, params);
        const file = await joinCluster(
          { options, env, host, boot: keeper.boot, boot_id: keeper.boot_id, life },
          joining,
        );
        // Draw a new ID for join attempts. The host may vote under its new Raft member ID from now on, so a
        // later join must not count as a repetition of this one.
        deps.life = env.uuid();
        const started = await beginNew(deps, file);
        const arrived = () => started.state.get('nodes', file.node_uuid) !== undefined;
        await until(started, joining.timeout_ms ?? join_timeout_ms, arrived, 'the cluster configuration');
        return { name: file.node_name, member: file.member, cluster_name: file.cluster_name };
      }),
  }),
  /**
   * Stops all guests of this host and deletes its membership. Unless `force` is set, it is refused while the
   * cluster still has this node or cannot be reached.
   */
  'cluster.leave': hostMethod({
    params: z.object({ force: z.boolean().optional() }),
    help: 'skein node leave --help',
    access: 'root',
    async run(deps: Membership, { force }) {
      const [member, stood] = [deps.member(), deps.stood()];
      const file = member?.file ?? stood;
      if (!file) throw new ApiFailure('no-cluster', 'this host is not in a cluster', 'skein status');
      const { cluster_name, node_name } = file;
      if (!force && member) await refuseWhileKnown(member);
      if (!force && stood) throw new ApiFailure('refused', supersededText(stood), superseded_next);
      await deps
        .leave(`requested on this host${force ? ' with --force' : ''}`, leave_tries)
        .catch((error: Error) => {
          // This host's cluster services were already stopped for the attempt. Restart the agent, so that the
          // host takes part in the cluster again.
          deps.env.after(100, () => deps.exit(1));
          throw new ApiFailure(
            'refused',
            `this host is still in cluster ${cluster_name}: ${error.message}`,
            'skein node leave',
          );
        });
      return { cluster_name, name: node_name };
    },
  }),
};

function until(started: Member, timeout_ms: number, reached: () => boolean, what: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = () => {
      if (!reached()) return;
      off();
      cancel();
      resolve();
    };
    const off = started.onApplied(check);
    const cancel = started.env.after(timeout_ms, () => {
      off();
      reject(
        new ApiFailure(
          'timeout',
          `timed out after ${timeout_ms / 1000} s waiting for ${what}`,
          'skein status',
        ),
      );
    });
    check();
  });
}
