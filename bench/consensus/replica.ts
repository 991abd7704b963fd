/**
 * One replica process of the consensus benchmark. It runs the agent's Raft implementation with the real log
 * store and mesh, but without an agent. It serves puts and linearizable reads over TCP, and its state is a
 * map in memory. Never start it twice on the same folder: the state is lost when the process ends, but the
 * Raft log assumes that it was saved.
 *
 *     node bench/consensus/replica.ts SPEC.json
 */
import { Buffer } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { default_timing } from '../../src/consensus/api.ts';
import {
  bootstrapLog,
  configurationOf,
  log_room_bytes,
  openLogStore,
  openReplica,
} from '../../src/consensus/index.ts';
import type { Configuration, Entry, SnapshotMeta, StateMachine } from '../../src/consensus/types.ts';
import { createMesh } from '../../src/mesh/libp2p-mesh.ts';
import type { MeshPeer } from '../../src/mesh/mesh-types.ts';
import { openRealDisk } from '../../src/node/base/host/real-disk.ts';
import { loadOrCreateIdentity } from '../../src/node/base/secrets/identity.ts';
import { createRealEnv } from '../../src/runtime/real-env.ts';
import { JoinedWrites } from './client.ts';
import { decodePut, encodeFrame, type Frame, FrameSplitter, op_codes, status_codes } from './frames.ts';

export interface ReplicaSpec {
  readonly id: number;
  /** The directory that contains `identity.key`. The Raft log is created in it. */
  readonly dir: string;
  readonly client_port: number;
  /** All members of the Raft group, including this one. */
  readonly peers: readonly MeshPeer[];
}

const read_timeout_ms = 10_000;
/**
 * This benchmark has no snapshots, so keep enough entries for a member that lags on a busy machine to catch
 * up from the Raft log.
 */
const compaction = { keep_entries: 50_000 };

class MapMachine implements StateMachine {
  readonly durable: SnapshotMeta;
  readonly values = new Map<string, Uint8Array>();
  #applied: SnapshotMeta;

  constructor(configuration: Configuration) {
    this.durable = { index: 0, term: 0, configuration };
    this.#applied = this.durable;
  }

  apply(entries: readonly Entry[]): readonly unknown[] {
    for (const { index, term, kind, data } of entries) {
      this.#applied = { ...this.#applied, index, term };
      if (kind !== 'command') continue;
      const { key, value } = decodePut(data);
      this.values.set(key, value);
    }
    return entries.map(() => undefined);
  }

  configuration(_index: number, configuration: Configuration): void {
    this.#applied = { ...this.#applied, configuration };
  }

  /**
   * Claims that the state is durable, so that the Raft log is compacted as in an agent. The claim is false
   * but harmless, because the folder is never opened again.
   */
  flush(): Promise<SnapshotMeta> {
    return Promise.resolve(this.#applied);
  }

  snapshot(): never {
    throw new Error('a member lags so far that it needs a snapshot; there is none here');
  }

  restore(): Promise<void> {
    return Promise.reject(new Error('no snapshots here'));
  }
}

async function open(spec: ReplicaSpec): Promise<void> {
  const env = createRealEnv(`replica-${spec.id}`, 'warn');
  const { private_key } = await loadOrCreateIdentity(spec.dir);
  const configuration = configurationOf(spec.peers.map(({ member }) => member));
  const disk = await openRealDisk(join(spec.dir, 'log'));
  await bootstrapLog(disk, configuration);
  const log = await openLogStore(disk, { room_bytes: log_room_bytes, after: env.after });
  const own = spec.peers.find(({ member }) => member === spec.id);
  if (own === undefined) throw new Error(`${spec.id} is not among the peers`);
  const mesh = await createMesh({
    private_key,
    self_member: spec.id,
    listen: own.addresses,
    env,
    generation: 1,
  });
  mesh.setPeers(spec.peers);
  const machine = new MapMachine(configuration);
  const replica = openReplica(
    { id: spec.id, timing: default_timing, limits: { compaction } },
    { log, machine, transport: mesh.raft, env },
  );

  const answer = async ({ code, body }: Frame): Promise<Uint8Array> => {
    switch (code) {
      case op_codes.put:
        // Copy the body, because it is a view of the socket's buffer.
        await replica.propose(new Uint8Array(body));
        return Buffer.alloc(0);
      case op_codes.get: {
        const { index } = await replica.readIndex();
        await replica.waitApplied(index, read_timeout_ms);
        const value = machine.values.get(body.toString('latin1'));
        if (value === undefined) throw new Error(`no key ${body.toString('latin1')}`);
        return value;
      }
      case op_codes.leads: {
        const { role, established } = replica.status();
        return Buffer.from([role === 'leader' && established ? 1 : 0]);
      }
      default:
        throw new Error(`unknown request ${code}`);
    }
  };
  const serve = (socket: Socket): void => {
    socket.setNoDelay();
    socket.on('error', () => socket.destroy());
    const splitter = new FrameSplitter();
    const out = new JoinedWrites((all) => socket.write(Buffer.concat(all)));
    socket.on('data', (bytes: Buffer) => {
      for (const frame of splitter.push(bytes)) {
        answer(frame).then(
          (body) => out.send(encodeFrame(frame.id, status_codes.done, body)),
          (error: Error) =>
            out.send(encodeFrame(frame.id, status_codes.failed, Buffer.from(error.message, 'utf8'))),
        );
      }
    });
  };
  createServer(serve).listen(spec.client_port, '127.0.0.1');
  // Exit cleanly, so that `--cpu-prof` writes its profile.
  process.once('SIGTERM', () => {
    replica
      .close()
      .then(() => mesh.close())
      .then(
        () => process.exit(0),
        () => process.exit(1),
      );
  });
}

const [file = ''] = process.argv.slice(2);
await open(JSON.parse(readFileSync(file, 'utf8')) as ReplicaSpec);
