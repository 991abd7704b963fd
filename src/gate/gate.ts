/**
 * The disk gate: the process on each node that replicates the writes of mirrored disks. It serves the disks
 * for which the node is primary or secondary, and executes the commands of the node's agent for them
 * (docs/internals/mirror.md). The gate stores no configuration. After its restart, the agent configures every
 * disk again, including which outdated primaries must be refused.
 */
import type { Env } from '../runtime/env.ts';
import {
  type Command,
  CommandError,
  type Event,
  type PrimarySpec,
  type ReplicaSpec,
} from './control-protocol.ts';
import { ControlServer } from './control-server.ts';
import { gate_limits } from './limits.ts';
import { PrimaryDisk } from './primary-disk.ts';
import { ReplicaDisk } from './replica-disk.ts';
import { type Address, ReplicaServer } from './replica-server.ts';
import type { TlsIdentity } from './tls-identity.ts';

export interface GateOptions {
  /** Path of the control socket. */
  readonly control: string;
  /**
   * The address to which the gates of other nodes connect. If it is null, this gate serves no secondary
   * replicas.
   */
  readonly listen: Address | null;
  readonly identity: TlsIdentity;
  /**
   * The descriptors of listening sockets that the supervising process has passed on, by the path of their
   * socket.
   */
  readonly inherited: ReadonlyMap<string, number>;
  readonly env: Env;
}

export interface Gate {
  /** The address on which it listens for the gates of other nodes, or null if it does not listen. */
  readonly listen: Address | null;
  close(): Promise<void>;
}

/** Rejects if it cannot listen on a socket, and leaves nothing open in that case. */
export async function startGate(options: GateOptions): Promise<Gate> {
  const { env, identity } = options;
  const inherited = new Map(options.inherited);
  const primaries = new Map<string, PrimaryDisk>();
  const replicas = new Map<string, ReplicaDisk>();
  /** The socket paths that are in use. No two disks may share one, and none may use the control socket. */
  const sockets = new Set([options.control]);
  let listen = options.listen;
  const peers = listen === null ? null : new ReplicaServer({ env, identity, disks: replicas });
  const control = new ControlServer(env, carryOut);
  const onEvent = (event: Event): void => {
    const { type, ...fields } = event;
    env.log('info', type, fields);
    control.send(event);
  };

  async function carryOut(command: Command): Promise<unknown> {
    switch (command.type) {
      case 'status':
        return {
          fingerprint: identity.fingerprint,
          listen,
          disks: [...primaries.values(), ...replicas.values()].map((disk) => disk.status()),
        };
      case 'primary':
        return tellPrimary(command);
      case 'replica':
        return tellReplica(command);
      case 'mode': {
        const disk = known(primaries, 'primary', command.disk);
        await disk.setMode(command.mode, command.epoch);
        return disk.status();
      }
      case 'close-door': {
        const disk = known(replicas, 'replica', command.disk);
        await disk.fence(command.epoch, command.export_gone);
        return disk.status();
      }
      case 'compare':
      case 'file': {
        const disks = command.role === 'primary' ? primaries : replicas;
        const disk = known<PrimaryDisk | ReplicaDisk>(disks, command.role, command.disk);
        if (command.type === 'file') disk.useFile(command.path);
        else disk.compare(command.on);
        return disk.status();
      }
      case 'remove':
        return command.role === 'primary' ? removePrimary(command.disk) : removeReplica(command.disk);
    }
  }

  async function tellPrimary(spec: PrimarySpec): Promise<unknown> {
    let disk = primaries.get(spec.disk);
    if (disk !== undefined) {
      disk.update(spec);
    } else {
      checkDiskLimit(primaries);
      if (sockets.has(spec.socket))
        throw new CommandError(
          `socket is ${spec.socket}, expected a path that nothing else of this gate uses`,
        );
      disk = new PrimaryDisk(spec, { env, identity, inherit, onEvent });
      primaries.set(spec.disk, disk);
      sockets.add(spec.socket);
    }
    try {
      await disk.listening;
    } catch (error) {
      forget(spec.disk, disk);
      throw error;
    }
    return disk.status();
  }

  /**
   * Returns the inherited descriptor for a socket path, but only once. It is closed when its disk is removed,
   * so it must not be used again if the disk is added later.
   */
  function inherit(path: string): number | undefined {
    const fd = inherited.get(path);
    inherited.delete(path);
    return fd;
  }

  function forget(uuid: string, disk: PrimaryDisk): void {
    primaries.delete(uuid);
    sockets.delete(disk.socket);
  }

  function tellReplica(spec: ReplicaSpec): unknown {
    if (peers === null)
      throw new CommandError('this gate was started without --listen: it holds no replicas');
    let disk = replicas.get(spec.disk);
    if (disk !== undefined) {
      disk.update(spec);
    } else {
      checkDiskLimit(replicas);
      disk = new ReplicaDisk(spec, { env, onEvent });
      replicas.set(spec.disk, disk);
    }
    return disk.status();
  }

  async function removePrimary(uuid: string): Promise<null> {
    const disk = known(primaries, 'primary', uuid);
    forget(uuid, disk);
    await disk.close();
    return null;
  }

  function removeReplica(uuid: string): null {
    if (!known(replicas, 'replica', uuid).isFenced)
      throw new CommandError(`remove: the replica of ${uuid} is not fenced: send close-door first`);
    replicas.delete(uuid);
    return null;
  }

  try {
    if (peers !== null && listen !== null) listen = await peers.listen(listen);
    await control.listen(options.control, options.inherited.get(options.control));
  } catch (error) {
    await peers?.close();
    throw error;
  }
  return {
    listen,
    async close() {
      await control.close();
      for (const disk of replicas.values()) disk.abandon();
      await Promise.all([...primaries.values()].map((disk) => disk.close()));
      await peers?.close();
    },
  };
}

function known<T>(disks: ReadonlyMap<string, T>, role: string, uuid: string): T {
  const disk = disks.get(uuid);
  if (disk === undefined)
    throw new CommandError(`disk is ${uuid}, expected a disk that is configured as ${role}`);
  return disk;
}

function checkDiskLimit(disks: ReadonlyMap<string, unknown>): void {
  if (disks.size >= gate_limits.max_disks)
    throw new CommandError(`${disks.size} disks, expected at most ${gate_limits.max_disks}`);
}
