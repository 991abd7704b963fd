/**
 * The interface between the random walk and the lab that it runs on, which is called a site. A site reads
 * storage directly, so that no check depends on the code that it tests.
 */
import type { Socket } from 'node:net';
import type { PoolKind } from '../../src/config/storage/pool-kinds.ts';
import type { CleanUp } from '../cluster/support.ts';
import type { Stall } from './stall.ts';

export interface Volume {
  /** Null on shared storage. */
  readonly node: string | null;
  /** A disk's name contains its UUID, and an export's begins with the instance's name and a slash. */
  readonly name: string;
  /** `metadata` belongs to the disk whose UUID it has in its name. */
  readonly kind: 'disk' | 'metadata' | 'snapshot' | 'export' | 'scratch';
  readonly path: string;
}

export interface Target {
  readonly name: string;
  /** The opcode parameters with which the backup target is added. */
  readonly params: Readonly<Record<string, string>>;
  /** Where this machine sees its files. */
  readonly dir: string;
}

/**
 * Each function injects a fault into the file system that holds a node's disks, and returns the function that
 * repairs it.
 */
export interface BreakableStorage {
  fill(node: string): () => void;
  hang(node: string): () => void;
  /** Makes the file system fail with I/O errors. It must be repaired while the node is off. */
  fail(node: string): () => void;
}

export interface SitePool {
  readonly name: string;
  readonly kind: PoolKind;
  readonly location: string;
  /** The paths of its volumes contain this text. */
  readonly path_part: string;
}

export interface Site {
  /** The named storage pools, which the walk adds. Undefined if the site has only its default pools. */
  readonly pools?: readonly SitePool[];
  readonly nodes: readonly string[];
  /** A template that is listed twice is chosen twice as often. */
  readonly templates: readonly string[];
  /** The sizes of new disks, in MiB. */
  readonly sizes: readonly number[];
  readonly most_instances: number;
  readonly most_disks: number;
  readonly targets: readonly Target[];
  /** Where the nodes see the files of media.ts. */
  readonly media_dir: string;
  /** The share of steps in which a fault interrupts the job. */
  readonly fault_rate: number;
  /** Whether the agents have a program that reboots their host. */
  readonly can_reboot: boolean;
  /**
   * Whether the volumes of hosts are files that this machine can read and change, also while a host is off.
   */
  readonly has_local_files?: boolean;
  /** Holds copy operations open for as long as the walk wants. Undefined if the site cannot do that. */
  readonly stall?: Stall;
  /**
   * Injects storage faults. A site that supports this also keeps its volumes in files that this machine can
   * change.
   */
  readonly storage?: BreakableStorage;
  /**
   * Makes a guest power itself off, and resolves when its process is gone. Undefined if the site cannot do
   * that.
   */
  readonly powerOffGuest?: (node: string, instance: string) => Promise<void>;
  /** The lab that this one is paired with. */
  readonly second?: Site;
  socket(node: string): string;
  volumes(): Promise<readonly Volume[]>;
  /** Reads the volumes. If `bytes` is given, only that many leading bytes of each are needed. */
  read(volumes: readonly Volume[], bytes?: number): Promise<readonly Buffer[]>;
  readFile(node: string, path: string): Promise<Buffer>;
  /** Connects to a guest's second QEMU monitor. The agent needs the first for itself. */
  monitor(node: string, instance: string): Socket;
  /** Deletes a volume behind the cluster's back. */
  destroy(volume: Volume): Promise<void>;
  /** The QEMU processes of guests, as `INSTANCE on NODE`. */
  guests(): Promise<readonly string[]>;
  powerOff(node: string): Promise<void>;
  powerOn(node: string): Promise<void>;
  /** Shifts the node's date from its next boot on. Undefined if the site cannot do that. */
  readonly setClock?: (node: string, offset_days: number) => void;
  kill(node: string, pid: number): Promise<void>;
  /** What the node's agent has logged. */
  log(node: string): string;
}

/** @param dir An empty directory that outlives the site. */
export type OpenSite = (t: CleanUp, dir: string) => Promise<Site>;
