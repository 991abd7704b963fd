/**
 * Manages the cluster's encryption key. The leader encrypts ("seals") secrets such as private and secret OS
 * parameters before it proposes them, so neither the Raft log nor the state ever contains them in plain text.
 * The state holds the public key, and one copy of the private key for each node, encrypted to that node's
 * identity. The key is thus replicated with the Raft log, and no host has a key file.
 *
 * The key is created with the first secret, or when a domain secret is first needed, in one Raft entry
 * together with the copies for all nodes. It is never replaced, because everything encrypted with it would be
 * lost. A node that joins later gets its copy from the healthy key holder with the lowest member ID.
 */
import { createHash } from 'node:crypto';
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import {
  cloud_init_params,
  max_user_data_bytes,
  user_data_params,
} from '../../../config/instances/os-parameters.ts';
import { mapSecrets } from '../../../config/jobs/secrets.ts';
import { cluster_key } from '../../../config/keys.ts';
import { limits, most_secret_bytes } from '../../../config/limits.ts';
import type { Node, OpInput } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Sealer } from '../host/host.ts';

export interface ClusterKeyDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly sealer: Sealer | undefined;
  readonly node_uuid: string;
  /** Resolves when the command has been applied on this node. */
  propose(command: Command): Promise<void>;
}

export interface ClusterKey {
  /**
   * Encrypts the secret parameters of jobs. Only the leader calls it.
   * @throws An error with the code `invalid` that names the parameter, but not its value.
   */
  sealJobs<J extends { readonly ops: readonly OpInput[] }>(jobs: readonly J[]): Promise<readonly J[]>;
  /** Encrypts a text. It creates the cluster's key if there is none yet. */
  seal(text: string): Promise<string>;
  unseal(sealed: string): string;
  /** Returns 32 bytes that are the same on every node, and that nobody else can compute. */
  deriveSecret(purpose: string): Promise<Uint8Array>;
  /** Sends the key to nodes that lack it. Call it when nodes have changed or a lease was granted. */
  wake(): void;
  stop(): void;
}

const retry_ms = 2_000;

const needsDomainSecret = ({ OP_ID, mode }: OpInput): boolean =>
  (OP_ID === 'OP_BACKUP_PREPARE' && mode === 'remote') ||
  (OP_ID === 'OP_INSTANCE_CREATE' && mode === 'remote-import');

export function createClusterKey(deps: ClusterKeyDeps): ClusterKey {
  const { env, state, sealer, node_uuid } = deps;
  let making: Promise<void> | null = null;
  /**
   * The last list of nodes in which every node had the key. The state returns the same array until a node
   * changes.
   */
  let all_have_key: readonly Node[] | null = null;

  const publicKey = () => state.get('cluster', cluster_key)?.secrets_key;

  function needSealer(): Sealer {
    if (sealer === undefined) throw new Error('this host has no encryption key');
    return sealer;
  }

  function privateKey(): string {
    const sealed = state.get('nodes', node_uuid)?.secrets_key;
    if (sealed === undefined)
      throw new Error('this host has not received the cluster encryption key yet: try again');
    return needSealer().unseal(null, sealed);
  }

  const giveTo = ({ uuid, peer_id }: Node, private_key: string): Command => ({
    type: 'node-set',
    time: env.wall_s(),
    uuid,
    changes: { secrets_key: needSealer().seal({ peer_id }, private_key) },
  });

  async function createKey(): Promise<void> {
    const { public_key, private_key } = needSealer().makeKey();
    const time = env.wall_s();
    // The domain secret is set in the entry that creates the key, so that it cannot overwrite a domain secret
    // that a user has set.
    const random = createHash('sha256').update(`domain secret ${private_key}`).digest('hex');
    const cluster_domain_secret = needSealer().seal({ public_key }, random);
    const changes = { secrets_key: public_key, cluster_domain_secret };
    const publish: Command = { type: 'cluster-set', time, changes };
    const nodes = state.list('nodes').map((node) => giveTo(node, private_key));
    await deps.propose({ type: 'batch', time, commands: [publish, ...nodes] });
  }

  /**
   * Returns the public key, and creates the key if there is none. Only one creation runs at a time. The state
   * machine would also refuse a second key.
   */
  async function needPublicKey(): Promise<string> {
    if (publicKey() === undefined) {
      making ??= createKey().finally(() => {
        making = null;
      });
      await making.catch((error: unknown) => {
        // An earlier attempt with an unknown outcome may have been applied after all.
        if (publicKey() === undefined) throw error;
      });
    }
    return publicKey()!;
  }

  function sealed(value: unknown, name: string, key: string, public_key: string): string | null {
    // In parameter sets that are merged with existing values, `default` removes the parameter.
    if (value === 'default' && name !== 'osparams_secret') return null;
    const text = needSealer().seal({ public_key }, String(value));
    if (name === 'osparams_private' && user_data_params.includes(key)) {
      checkUserData(key, String(value));
      return text;
    }
    if (text.length <= limits.sealed_chars) return text;
    throw Object.assign(
      new Error(`a value in ${name} is too long: expected at most ${most_secret_bytes} bytes`),
      { code: 'invalid' },
    );
  }

  /**
   * The healthy key holder with the lowest member ID sends the key to the nodes that lack it. It is harmless
   * if two nodes do so at once.
   */
  function recipients(): readonly Node[] {
    if (publicKey() === undefined) return [];
    const nodes = state.list('nodes');
    if (nodes === all_have_key) return [];
    const lacking = nodes.filter((node) => node.secrets_key === undefined);
    if (lacking.length === 0) {
      all_have_key = nodes;
      return [];
    }
    const [giver] = nodes
      .filter((node) => node.secrets_key !== undefined && node.health === 'member')
      .sort((a, b) => a.member - b.member);
    return giver?.uuid === node_uuid ? lacking : [];
  }

  const task = startTask(env, 'cluster-key', {
    first_ms: null,
    every_ms: () => (recipients().length > 0 ? 0 : null),
    retry_ms,
    on_failure: ['info', 'cannot send the cluster encryption key to a node'],
    no_problem: 'It also fails while there is no leader.',
    async run() {
      // The task is woken while Raft entries are being applied, and a new entry must not be proposed at that
      // moment.
      await Promise.resolve();
      const nodes = recipients();
      if (nodes.length === 0) return;
      const private_key = privateKey();
      const commands = nodes.map((node) => giveTo(node, private_key));
      await deps.propose({ type: 'batch', time: env.wall_s(), commands });
    },
  });

  return {
    async sealJobs(jobs) {
      const ops = jobs.flatMap((job) => job.ops);
      let has_some = ops.some(needsDomainSecret);
      for (const op of ops)
        mapSecrets(op, (value) => {
          has_some = true;
          return value;
        });
      if (!has_some) return jobs;
      const public_key = await needPublicKey();
      return jobs.map((job) => ({
        ...job,
        ops: job.ops.map((op) => mapSecrets(op, (value, name, key) => sealed(value, name, key, public_key))),
      }));
    },
    seal: async (text) => needSealer().seal({ public_key: await needPublicKey() }, text),
    unseal: (text) => needSealer().unseal(privateKey(), text),
    async deriveSecret(purpose) {
      await needPublicKey();
      // SHA-3 has no length extension, so it needs no HMAC around a key of fixed length.
      return createHash('sha3-256').update(privateKey()).update(purpose).digest();
    },
    wake() {
      if (task.isIdle() && recipients().length > 0) task.wake();
    },
    stop: task.stop,
  };
}

/** Validates cloud-init user data before it is encrypted, because a job sees only the encrypted form. */
function checkUserData(key: string, text: string): void {
  const invalid = (why: string): Error =>
    Object.assign(new Error(`OS parameter ${key} ${why}`), { code: 'invalid' });
  const is_base64 = key === cloud_init_params.user_data_base64;
  if (is_base64 && !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw invalid('is not Base64 on one line');
  if (Buffer.byteLength(text, is_base64 ? 'base64' : 'utf8') > max_user_data_bytes)
    throw invalid(`is too long: expected at most ${max_user_data_bytes / 1024} KiB of user data`);
}
