/**
 * Hooks of what happens without an operation: a cluster is founded, the master IP comes or goes, a node has
 * joined. Nothing waits for those that are told afterwards.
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
  /** Resolves when what was committed before the call is applied here. */
  catchUp(): Promise<void>;
}

export interface EventHooks {
  /** On this host only, which founded it. */
  founded(): void;
  /** On this host only, as the two after it. Rejects when a script says no, or `signal` ends them. */
  beforeTurnup(params: MasterIpParams, signal: AbortSignal): Promise<void>;
  /** Resolves when they have ended, however. */
  beforeTurndown(params: MasterIpParams): Promise<void>;
  masterIp(held: boolean, params: MasterIpParams): void;
  /** On every node that has a script for it, and on the new one: a job. */
  joined(answer: Pick<JoinAnswer, 'uuid' | 'member'>): void;
}

const submit_timeout_ms = 30_000;
const never = new AbortController().signal;

export function createEventHooks({ env, state, driver, leader, ...deps }: EventHooksDeps): EventHooks {
  /** One after the other: an address that goes is told of after it came. */
  const queue = createQueue();

  const general = (hook: string, op: string, target: string, master: string): Environment => ({
    HOOKS_PATH: hook,
    OP_CODE: op,
    OP_TARGET: target,
    MASTER: master,
    CLUSTER: state.get('cluster', cluster_key)?.cluster_name ?? '',
  });
  const own = (): string => state.get('nodes', deps.node_uuid)?.name ?? '';

  async function run(hook: string, phase: 'pre' | 'post', told: Environment): Promise<void> {
    try {
      for (const { script, problem } of await driver.run(hook, phase, told, never))
        if (problem !== '') env.log('warn', 'hook failed', { hook, phase, script, problem });
    } catch (error) {
      env.log('warn', 'cannot run hooks', { hook, phase, error: (error as Error).message });
    }
  }

  function tell(hook: string, phase: 'pre' | 'post', told: Environment): Promise<void> {
    return queue.take(() => run(hook, phase, told));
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
    const told = newNodeEnvironment(
      node,
      state.get('cluster', cluster_key)?.cluster_name ?? '',
      deps.leaderName(),
    );
    const op = { OP_ID: 'OP_HOOKS_RUN', hook: 'node-add', nodes, env: told };
    // A joiner that asks again is told again that it is in, and its hooks run once.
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
      const told = general('cluster-init', 'OP_CLUSTER_POST_INIT', cluster_name, own());
      void tell('cluster-init', 'post', { ...told, OBJECT_TYPE: 'CLUSTER' });
    },
    async beforeTurnup(params, signal) {
      // Not after the others: a post hook that hangs must not keep the cluster from its address.
      const reports = await driver.run('master-ip-turnup', 'pre', ofAddress('up', params), signal);
      const failed = reports.find(({ problem }) => problem !== '');
      if (failed) throw new Error(`hook master-ip-turnup-pre.d/${failed.script} failed: ${failed.problem}`);
    },
    beforeTurndown: (params) => tell('master-ip-turndown', 'pre', ofAddress('down', params)),
    masterIp(held, params) {
      const turn = held ? 'up' : 'down';
      void tell(`master-ip-turn${turn}`, 'post', ofAddress(turn, params));
    },
    joined(answer) {
      submitJoined(answer).catch((error: Error) =>
        env.log('warn', 'cannot run the node-add hooks', { error: error.message }),
      );
    },
  };
}
