/** The context that is available to a node's verbs, which are the functions that carry out job steps. */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Instance } from '../../../config/model.ts';
import type { SetupFindings, StorageFindings } from '../../../ops/host-inspection.ts';
import type { ProbeReport } from '../../../ops/host-problems.ts';
import type { NodeCopy, Progress } from '../../../ops/types.ts';
import type { AddressProblem, CertificateReport } from '../../../ops/verbs/host-verbs.ts';
import type { NodeVerbs, VerbName } from '../../../ops/verbs/node-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import type { HostDevices } from '../../local/devices/host-devices.ts';
import type { OpenCaptures } from '../../local/disks/open-captures.ts';
import type { HostMemory } from '../../local/memory/host-memory.ts';
import type { GenerationLoop } from '../../local/mirror/generations/loop.ts';
import type { AskSite } from '../../local/sites/protocol.ts';
import type { Drivers } from '../host/drivers.ts';
import type { Measures } from '../host/host.ts';
import type { VolumeGuard } from '../host/volume-guard.ts';
import type { AskNode } from '../peer-calls.ts';

export interface ActionWorld {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly volumes: VolumeGuard;
  readonly captures: OpenCaptures;
  readonly generations: Pick<GenerationLoop, 'advance' | 'aroundStop'>;
  /** Reports what guests see of their machines (local/guests/machine-report.ts). */
  readonly machines?: { noteChange(instance: string): void; reportRunning(): Promise<readonly string[]> };
  readonly measures: Measures;
  readonly memory: HostMemory;
  readonly devices: Pick<HostDevices, 'list' | 'check' | 'checkAgain' | 'lend'>;
  readonly node_uuid: string;
  readonly boot: number;
  readonly log_dir: string;
  /** The directories of the agent's own files, which no storage pool may overlap. */
  readonly state_dirs?: readonly string[];
  readonly version: string;
  /**
   * Returns null if this host may start guests now, or else the reason: it has no valid lease, or has not yet
   * applied the Raft log as far as its lease grant requires.
   */
  mayStart(): string | null;
  /**
   * Whether `mayStart` refuses only until this node has got its first lease or a late renewal, or has applied
   * more of the Raft log. A step waits for that.
   */
  isCatchingUp(): boolean;
  /** Makes the watchdog reset this host. Rejects if no reset happens. */
  fenceTest(): Promise<void>;
  /**
   * Disconnects from the other nodes for this long and returns null. If that could cost the cluster its
   * quorum, it returns the reason instead.
   */
  disconnect?(duration_ms: number): string | null;
  /**
   * Puts this process under the control of the keeper (the host's supervisor process), which stops it if the
   * lease expires. Rejects without a valid lease.
   */
  adopt(pid: number): Promise<void>;
  /**
   * Announces that this node is about to stop a guest, so that its exit is not mistaken for a shutdown from
   * inside the guest.
   */
  stopping(uuid: string): void;
  /**
   * Runs a step that starts or stops a guest. If the guest powers off meanwhile, its process is left to that
   * step.
   */
  controlGuest<T>(uuid: string, step: () => Promise<T>): Promise<T>;
  /**
   * Calls `onEnd` when the instance's guest exits, until the returned function is called. Such an exit does
   * not count as a shutdown by the guest's user.
   */
  watchEnd(uuid: string, onEnd: (powered_off: boolean) => void): () => void;
  /** Runs the start of a guest, so that a process which fails to start is not reported as a crash. */
  starting?<T>(uuid: string, start: () => Promise<T>): Promise<T>;
  /** Maps each mirrored instance whose last start here left no guest to the owner's epoch of that start. */
  readonly failed_starts?: Map<string, number>;
  /**
   * Decrypts a value that was encrypted for this cluster.
   * @throws An error that says why this node cannot decrypt it.
   */
  unseal(sealed: string): string;
  /** Calls a method on another node, with a timeout. */
  readonly ask: AskNode;
  readonly sites: { readonly ask: AskSite };
  /**
   * Resolves when the command has been applied on this node. Rejects if it was refused or its outcome is
   * unknown.
   */
  propose(command: Command): Promise<void>;
  /**
   * Returns the certificate of the remote API, or null if this host has no remote API that needs a
   * certificate.
   */
  certificate(): Promise<CertificateReport | null>;
  /** True if the running keeper was started before an upgrade. */
  readonly outdated_keeper?: boolean;
  copies?(): readonly NodeCopy[];
  /**
   * Returns why this node does not hold the master IP although it is the leader. Empty if nothing is wrong.
   */
  masterIpProblem?(): Promise<string>;
  addressProblems?(): Promise<readonly AddressProblem[]>;
  /** Reruns this host's health checks. It finishes within seconds. */
  probeNow?(): Promise<ProbeReport>;
  /** Reports these results with the next lease renewal, instead of those of the background inspection. */
  noteInspection?(storage: StorageFindings, setup: SetupFindings): void;
  /** Makes the applied state durable. */
  flush(): Promise<unknown>;
  /**
   * Await this before `hash`, which would otherwise block the event loop for a long time after many changes.
   */
  prepareHash?(): Promise<void>;
  /** Returns the hash of the state, and the Raft index at which it was taken. */
  hash(): { readonly index: number; readonly hash: string };
}

export interface ActionContext {
  readonly signal: AbortSignal;
  progress(progress: Progress): void;
}

export type Actions = {
  readonly [V in VerbName]: (
    world: ActionWorld,
    args: NodeVerbs[V]['args'],
    ctx: ActionContext,
  ) => Promise<NodeVerbs[V]['result']>;
};

export function instanceOf(world: ActionWorld, uuid: string): Instance {
  const instance = world.state.get('instances', uuid);
  if (!instance) throw new Error(`instance ${uuid} does not exist`);
  return instance;
}
