/**
 * The names, addresses and paths of a lab, which is a test cluster on one machine. All are derived from its
 * directory, so its leftovers can be found without any saved record.
 */
import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

export const mesh_port = 1820;
/**
 * The largest number of hosts. They are all in one /24 subnet, whose last addresses belong to the client host
 * and to the master IP, the address that follows the cluster's leader.
 */
export const most_nodes = 240;
/**
 * The longest path of the API socket for which the run directory stays inside the lab's directory. Linux
 * allows 107 bytes for a socket's path. This limit is lower, because the guests' sockets below the run
 * directory have longer paths.
 */
const longest_run_socket_bytes = 70;

export interface NodeLayout {
  readonly name: string;
  readonly index: number;
  readonly address: string;
  /** The IPv6 address, or '' in a lab without namespaces. */
  readonly address6: string;
  /** If set, the host's agent listens only on `address`, although it has a namespace of its own. */
  readonly own_address_only?: true;
  /** The name of the host's network namespace, or null in a lab without namespaces. */
  readonly namespace: string | null;
  /**
   * The MAC address of the host's bridge. It is fixed, so that it does not change when guests' interfaces are
   * added.
   */
  readonly mac: string;
  /** The name of the host's port on the lab's switch. */
  readonly port: string;
  readonly dir: string;
  readonly data_dir: string;
  /**
   * The directory that this host sees in place of the file storage directory. Null if all hosts share the
   * same directory.
   */
  readonly disk_dir: string | null;
  readonly run_dir: string;
  readonly log_dir: string;
  readonly boot_id_file: string;
  readonly socket: string;
}

/** Returns the absolute path with symbolic links resolved, even if the directory itself does not exist. */
export function canonicalDir(dir: string): string {
  const path = resolve(dir);
  if (existsSync(path)) return realpathSync(path);
  const parent = dirname(path);
  return existsSync(parent) ? join(realpathSync(parent), basename(path)) : path;
}

/**
 * Returns the lab's short ID, which is used in names such as those of its namespaces. It is the first four
 * hex digits of the hash of the canonical directory.
 */
export function labHash(dir: string): string {
  return createHash('sha256').update(dir).digest('hex').slice(0, 4);
}

export function namespaceName(hash: string, part: string): string {
  return `sk${hash}-${part}`;
}

export function namespaceFile(namespace: string): string {
  return `/run/netns/${namespace}`;
}

/**
 * Returns the layout of host `index` (from 1) of the lab in `dir`. Without namespaces, each lab uses its own
 * part of 127.77.0.0/16.
 */
export function nodeLayout(dir: string, index: number, namespaces: boolean): NodeLayout {
  const hash = labHash(dir);
  const name = `n${index}`;
  const own = join(dir, name);
  const third = (Number.parseInt(hash.slice(0, 2), 16) % 254) + 1;
  const near = join(own, 'run');
  const run_dir =
    Buffer.byteLength(join(near, 'api.sock')) <= longest_run_socket_bytes ? near : `/tmp/sk${hash}-${name}`;
  return {
    name,
    index,
    address: namespaces ? `10.77.0.${index}` : `127.77.${third}.${index}`,
    address6: namespaces ? `fd77::${index}` : '',
    namespace: namespaces ? namespaceName(hash, name) : null,
    mac: `02:73:${hash.slice(0, 2)}:${hash.slice(2)}:00:${index.toString(16).padStart(2, '0')}`,
    port: `p${index}`,
    dir: own,
    data_dir: join(own, 'data'),
    disk_dir: namespaces ? join(own, 'disks') : null,
    run_dir,
    log_dir: join(own, 'log'),
    boot_id_file: join(own, 'boot_id'),
    socket: join(run_dir, 'api.sock'),
  };
}

/** The master IP of a lab, unless another one is given. It is never the address of a host. */
export function defaultMasterIp(nodes: number): string {
  return nodes < 100 ? '10.77.0.100' : '10.77.0.251';
}

/** Returns the cluster's file storage directory, in which the hosts keep their local disks. */
export function fileDir(lab_dir: string): string {
  return join(lab_dir, 'file');
}

/**
 * Returns the place for more storage pools in the directory of the lab or of a host. Each host sees its own
 * in place of the lab's.
 */
export function poolsDir(dir: string): string {
  return join(dir, 'pools');
}

/** Returns the path of the script that the agent runs to reboot its host. */
export function rebootProgram(node: Pick<NodeLayout, 'dir'>): string {
  return join(node.dir, 'reboot-node');
}

export function poweroffProgram(node: Pick<NodeLayout, 'dir'>): string {
  return join(node.dir, 'poweroff-node');
}

/**
 * Returns the path of the host's health check script. The check fails while a file named `ailing` (degraded)
 * exists in the same directory, and the first line of that file gives the reason.
 */
export function healthProgram(node: Pick<NodeLayout, 'dir'>): string {
  return join(node.dir, 'health');
}

/**
 * Returns the path of the out-of-band power script, which has Ganeti's interface and serves all hosts of the
 * lab.
 */
export function oobProgram(dir: string): string {
  return join(dir, 'oob');
}

/** Returns the environment entry that marks a process as belonging to this host. */
export function hostVariable(node: NodeLayout): string {
  return `SKEIN_BOOT_ID_FILE=${node.boot_id_file}`;
}

/**
 * Returns all directories in which the host's supervisor process (its keeper) may have created control
 * groups.
 */
export function cgroupDirs(node: NodeLayout): readonly string[] {
  const name = `skein-${createHash('sha256').update(node.data_dir).digest('hex').slice(0, 12)}`;
  return ['/sys/fs/cgroup', '/sys/fs/cgroup/unified', '/sys/fs/cgroup/freezer'].map((root) =>
    join(root, name),
  );
}
