/**
 * Formats the answers of Ganeti's IAllocator protocol, byte for byte as its allocator hail does. An answer is
 * one JSON object with its keys in hail's order. The opcodes for evacuations have the same parameters as
 * hail's.
 */
import type { PlacementCluster } from '../model/cluster.ts';

export interface AllocatorAnswer {
  readonly success: boolean;
  readonly info: string;
  /** The format depends on the type of the request. It is an empty list if there is no result. */
  readonly result: unknown;
}

export function formatAnswer({ success, info, result }: AllocatorAnswer): string {
  return JSON.stringify({ success, info, result });
}

/** Returns the answer to a request that succeeded. */
export function successful(info: string, result: unknown): AllocatorAnswer {
  return { success: true, info: `Request successful: ${info}`, result };
}

/** Returns the answer to a valid request that cannot be fulfilled. */
export function failed(info: string): AllocatorAnswer {
  return { success: false, info: `Request failed: ${info}`, result: [] };
}

/** One step in moving an instance. The steps of one instance form a job. */
export type MoveStep =
  | { readonly kind: 'replace-secondary'; readonly node: number }
  /**
   * If `node` is null, the primary and the secondary swap roles. Otherwise the instance, which is on shared
   * storage, moves to `node`.
   */
  | { readonly kind: 'take-over'; readonly node: number | null };

export type Opcode = { readonly OP_ID: string } & { readonly [parameter: string]: unknown };

/** Ganeti's default shutdown timeout, in seconds. */
const shutdown_timeout = 120;

/**
 * Returns the opcode for a step. A forthcoming instance is failed over instead of migrated, because it has no
 * guest yet.
 */
export function opcodeOf(cluster: PlacementCluster, instance: number, step: MoveStep): Opcode {
  const { name, forthcoming } = cluster.instances[instance]!;
  const target = step.node === null ? undefined : cluster.nodes[step.node]!.name;
  if (step.kind === 'replace-secondary') {
    return {
      OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
      instance_name: name,
      early_release: false,
      ignore_ipolicy: false,
      mode: 'replace_new_secondary',
      disks: [],
      remote_node: target,
    };
  }
  if (forthcoming) {
    return {
      OP_ID: 'OP_INSTANCE_FAILOVER',
      instance_name: name,
      shutdown_timeout,
      ignore_consistency: false,
      ...(target === undefined ? {} : { target_node: target }),
      ignore_ipolicy: false,
      cleanup: false,
    };
  }
  return {
    OP_ID: 'OP_INSTANCE_MIGRATE',
    instance_name: name,
    ...(target === undefined ? {} : { target_node: target }),
    allow_runtime_changes: false,
    ignore_ipolicy: false,
    cleanup: false,
    allow_failover: true,
    ignore_hvversions: true,
  };
}
