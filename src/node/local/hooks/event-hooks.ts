/**
 * Runs the hooks for events that are not operations: a cluster is founded, the master IP is added or removed,
 * or a node has joined. Nothing waits for post hooks to finish.
 */
import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { HookDriver } from '../../../drivers/hooks/types.ts';
import type { MasterIpParams } from '../../../drivers/master-ip/types.ts';
import { type Environment, named, newNodeEnvironment } from '../../../ops/hooks/hook-environment.ts';
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { LeaderClient } from '../../cluster/leader/leader-client.ts';
import type { JoinAnswer } from '../../cluster/membership/join-server.ts';

export interface EventHooksDeps {
  readonly env: Pick<Env, 'log'>;
  readonly state: StateView;
  readonly driver: Pick<HookDriver, 'run'>;
  readonly leader: Pick<LeaderClient, 'call'>;
  readonly node_uuid: string;
  leaderName(): string;
  /** Resolves when this node has applied everything that was committed before the call. */
  catchUp(): Promise<void>;
}

export interface EventHooks {
  /** Runs the `cluster-init` post hooks. They run only on this host, which founded the cluster. */
  founded(): void;
  /**
   * Runs the pre hooks before the master IP is added. Like the other master IP hooks, they run only on this
   * host. Rejects if a script fails, or if `signal` aborts the scripts.
   */
  beforeTurnup(params: MasterIpParams, signal: AbortSignal): Promise<void>;
  /**
   * Runs the pre hooks before the master IP is removed. Resolves when they have ended, whether or not they
   * succeeded.
   */
  beforeTurndown(params: MasterIpParams): Promise<void>;
  masterIp(held: boolean, params: MasterIpParams): void;
  /**
   * Submits a job that runs the `node-add` post hooks on the new node and on every node that has such a
   * script.
   */
  joined(answer: Pick<JoinAnswer, 'uuid' | 'member'>): void;
}

const submit_timeout_ms = 30_000;
const never = new AbortController().signal;

export function createEventHooks({ env, state, driver, leader, ...deps }: EventHooksDeps): EventHooks {
  /**
   * Hooks run one at a time and in order, so that the hook for removing the master IP runs after the hook for
   * adding it.
   */
  const queue = createQueue();

  const general = (hook: string, op: string, target: string, master: string): Environment => ({
    HOOKS_PATH: hook,
    OP_CODE: op,
    OP_TARGET: target,
    MASTER: master,
    CLUSTER: state.get('cluster', cluster_key)?.cluster_name ?? '',
  });
  const own = (): string => state.get('nodes', deps.node_uuid)?.name ?? '';

  async function run(hook: string, phase: 'pre' | 'post', variables: Environment): Promise<void> {
    try {
      for (const { script, problem } of await driver.run(hook, phase, variables, never))
        if (problem !== '') env.log('warn', 'hook failed', { hook, phase, script, problem });
    } catch (error) {
      env.log('warn', 'cannot run hooks', { hook, phase, error: (error as Error).message });
    }
  }

  function enqueue(hook: string, phase: 'pre' | 'post', variables: Environment): Promise<void> {
    return queue.take(() => run(hook, phase, variables));
  }

  const ofAddress = (turn: 'up' | 'down', params: MasterIpParams): Environment => ({
    ...general(`master-ip-turn${turn}`, `OP_CLUSTER_IP_TURN${turn.toUpperCase()}`, '', own()),
    ...named('', {
      MASTER_NETDEV: params.netdev,
      MASTER_IP: params.ip,
      MASTER_NETMASK: params.netmask,
      CLUSTER_IP_VERSION: params.family,
    }),
  });

  async function submitJoined({ uuid, member }: Pick<JoinAnswer, 'uuid' | 'member'>): Promise<void> {
    const there = state.list('nodes').filter(({ hooks }) => hooks?.includes('node-add-post'));
    if (there.length === 0) return;
    await deps.catchUp();
    const node = state.get('nodes', uuid);
    if (node === undefined) return;
    const nodes = [...new Set([...there.map((each) => each.uuid), uuid])];
    const variables = newNodeEnvironment(
      node,
      state.get('cluster', cluster_key)?.cluster_name ?? '',
      deps.leaderName(),
    );
    const op = { OP_ID: 'OP_HOOKS_RUN', hook: 'node-add', nodes, env: variables };
    // A joining node may repeat its request and be accepted again. The fixed request ID ensures that its
    // hooks run only once.
    const job = {
      ops: [op],
      priority: 0,
      depends: [],
      reason: [['skein', `node ${node.name} joined`, 0] as const],
    };
    const request = { request_id: `node-add-${uuid}-${member}`, jobs: [job] };
    await leader.call('lead.submit', request, { timeout_ms: submit_timeout_ms, repeat: true });
  }

  return {
    founded() {
      const cluster_name = state.get('cluster', cluster_key)?.cluster_name ?? '';
      const variables = general('cluster-init', 'OP_CLUSTER_POST_INIT', cluster_name, own());
      void enqueue('cluster-init', 'post', { ...variables, OBJECT_TYPE: 'CLUSTER' });
    },
    async beforeTurnup(params, signal) {
      // This does not queue behind the other hooks, because a post hook that hangs must not keep the cluster
      // from getting its master IP.
      const reports = await driver.run('master-ip-turnup', 'pre', ofAddress('up', params), signal);
      const failed = reports.find(({ problem }) => problem !== '');
      if (failed) throw new Error(`hook master-ip-turnup-pre.d/${failed.script} failed: ${failed.problem}`);
    },
    beforeTurndown: (params) => enqueue('master-ip-turndown', 'pre', ofAddress('down', params)),
    masterIp(held, params) {
      const turn = held ? 'up' : 'down';
      void enqueue(`master-ip-turn${turn}`, 'post', ofAddress(turn, params));
    },
    joined(answer) {
      submitJoined(answer).catch((error: Error) =>
        env.log('warn', 'cannot run the node-add hooks', { error: error.message }),
      );
    },
  };
}
