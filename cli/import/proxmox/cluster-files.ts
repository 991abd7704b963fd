/** Reads /etc/pve. That is much faster than Proxmox's tools, each of which loads a large Perl program. */

import { filledLines, parseJson } from '../../../src/text/decode.ts';
import { ImportError, type SourceRequest } from '../types.ts';

export interface ProxmoxNode extends SourceRequest {
  /** The directory that has `etc/pve` and `dev`. It is '' except in tests. */
  readonly root: string;
}

/** A file that cannot be read is an error, so that it is never taken for an absent one. */
const print_files =
  'cd "$1" && shift && for f; do if [ -e "$f" ]; then cat "./$f" || exit 1; fi; printf "\\0"; done';

/** Returns the text of each file, or '' if it does not exist. */
export async function clusterFiles<const Names extends readonly string[]>(
  { host, root }: ProxmoxNode,
  names: Names,
): Promise<{ [At in keyof Names]: string }> {
  const texts = (await host.run(['sh', '-c', print_files, 'sh', `${root}/etc/pve`, ...names])).split('\0');
  if (texts.length !== names.length + 1)
    throw new ImportError(`one of ${names.join(', ')} in /etc/pve is not text`);
  return texts as { [At in keyof Names]: string };
}

export function jsonObject<Shape>(what: string, text: string): Partial<Shape> {
  try {
    return Object(parseJson(text));
  } catch {
    throw new ImportError(`${what} is not valid JSON`);
  }
}

export interface Members {
  readonly own_node: string | undefined;
  readonly has_quorum: boolean;
  /** The guests of the whole cluster, by VMID. */
  readonly guests: ReadonlyMap<string, { readonly node: string; readonly type: string }>;
}

export function parseMembers(members: string, vmlist: string): Members {
  const { nodename, cluster } = jsonObject<{ nodename: string; cluster: { quorate: number } }>(
    '/etc/pve/.members',
    members,
  );
  const { ids } = jsonObject<{ ids: Record<string, { node: string; type: string }> }>(
    '/etc/pve/.vmlist',
    vmlist,
  );
  return {
    own_node: nodename,
    has_quorum: !cluster || cluster.quorate === 1,
    guests: new Map(Object.entries(ids ?? {})),
  };
}

export interface IndexEntry {
  readonly vmid: string;
  readonly node: string;
  readonly kind: 'name' | 'volume';
  readonly value: string;
}

const print_index =
  'FNR == 1 { old = 0 } /^\\[/ { old = 1 } !old && /^((host)?name|(ide|sata|scsi|virtio|mp)[0-9]+):/ { print FILENAME, $0 }';

/** Returns the current names and volumes of all guests of the cluster. */
export async function readIndex({ host, root }: ProxmoxNode): Promise<readonly IndexEntry[]> {
  const text = await host.run([
    'find',
    `${root}/etc/pve/nodes`,
    '-name',
    '[0-9]*.conf',
    '-exec',
    'awk',
    print_index,
    '{}',
    '+',
  ]);
  return filledLines(text).flatMap(({ line }): IndexEntry[] => {
    const [, node = '', vmid = '', key = '', rest = ''] =
      /\/([^/]+)\/(?:qemu-server|lxc)\/(\d+)\.conf (\w+):(.*)/.exec(line) ?? [];
    const value = /(?:^|,)(?:file=|volume=)?([^,=]+)(?:,|$)/.exec(rest.trim())?.[1];
    return value === undefined ? [] : [{ vmid, node, kind: key.endsWith('name') ? 'name' : 'volume', value }];
  });
}
