/**
 * Hooks of what happens without an operation: a cluster is founded, the master IP comes or goes, a node has joined. They are told
 * afterwards, and nothing waits for them.
 */
import type { StateView } from '../config/api.ts';
import { cluster_key } from '../config/keys.ts';
import type { HookDriver, MasterIpParams } from '../drivers/types.ts';
import { type Environment, named, newNodeEnvironment } from '../ops/hooks/hook-environment.ts';
import type { JoinAnswer } from './join-server.ts';
import type { LeaderClient } from './leader-client.ts';
import type { Env } from './real-env.ts';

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
  /** On this host only. */
  masterIp(held: boolean, params: MasterIpParams): void;
  /** On every node that has a script for it, and on the new one: a job. */
  joined(answer: Pick<JoinAnswer, 'uuid' | 'member'>): void;
}

const submit_timeout_ms = 30_000;
const never = new AbortController().signal;

export function createEventHooks({ env, state, driver, leader, ...deps }: EventHooksDeps): EventHooks {
  /** One after the other: an address that goes is told of after it came. */
  let last: Promise<void> = Promise.resolve();

  const general = (hook: string, op: string, target: string, master: string): Environment => ({
    ...{ HOOKS_PATH: hook, OP_CODE: op, OP_TARGET: target, MASTER: master },
    CLUSTER: state.get('cluster', cluster_key)?.cluster_name ?? '',
  });
  const own = (): string => state.get('nodes', deps.node_uuid)?.name ?? '';

  async function run(hook: string, told: Environment): Promise<void> {
    try {
      for (const { script, problem } of await driver.run(hook, 'post', told, never))
        if (problem !== '') env.log('warn', 'a hook failed', { hook, script, problem });
    } catch (error) {
      env.log('warn', 'hooks did not run', { hook, error: (error as Error).message });
    }
  }

  function tell(hook: string, told: Environment): void {
    last = last.then(() => run(hook, told));
  }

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
    const job = { ops: [op], priority: 0, depends: [], reason: [['skein', `node ${node.name} joined`, 0]] };
    const request = { request_id: `node-add-${uuid}-${member}`, jobs: [job] };
    await leader.call('lead.submit', request, { timeout_ms: submit_timeout_ms, repeat: true });
  }

  return {
    founded() {
      const cluster_name = state.get('cluster', cluster_key)?.cluster_name ?? '';
      const told = general('cluster-init', 'OP_CLUSTER_POST_INIT', cluster_name, own());
      tell('cluster-init', { ...told, OBJECT_TYPE: 'CLUSTER' });
    },
    masterIp(held, params) {
      const hook = held ? 'master-ip-turnup' : 'master-ip-turndown';
      const op = held ? 'OP_CLUSTER_IP_TURNUP' : 'OP_CLUSTER_IP_TURNDOWN';
      const address = named('', {
        MASTER_NETDEV: params.netdev,
        MASTER_IP: params.ip,
        MASTER_NETMASK: params.netmask,
        CLUSTER_IP_VERSION: params.family,
      });
      tell(hook, { ...general(hook, op, '', own()), ...address });
    },
    joined(answer) {
      submitJoined(answer).catch((error: Error) =>
        env.log('warn', 'hooks for a new node did not run', { error: error.message }),
      );
    },
  };
}
