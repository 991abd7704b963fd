/**
 * Reads and writes `member.json`, which holds what this host must know before its Raft replica can start: its
 * member ID, its name and the addresses of its peers. The file is written and synced before the member serves
 * anything. A host without it is in no cluster.
 */
import * as z from 'zod';
import type { Command } from '../../../config/commands.ts';
import { type Records, secondary_network_file } from '../../base/host/host.ts';

const origin = { generation: z.number().int(), recovered_s: z.number(), recovered_by: z.string() };

const schema = z.object({
  version: z.literal(1),
  cluster_uuid: z.string(),
  cluster_name: z.string(),
  /**
   * The generation of the cluster to which this host belongs. A new cluster has generation 1, and each
   * `cluster recover` starts a new generation.
   */
  generation: z.number().int(),
  member: z.number().int().positive(),
  /**
   * Set if the member ID is new but the Raft log still belongs to the previous ID. That log must be emptied
   * before the member sends any message (rejoin.ts).
   */
  begin_anew: z.literal(true).optional(),
  node_uuid: z.string(),
  node_name: z.string(),
  peers: z.array(
    z.object({
      member: z.number().int(),
      peer_id: z.string(),
      addresses: z.array(z.string()),
      secondary_address: z.exactOptional(z.string()),
    }),
  ),
  /**
   * Only on the cluster's first member: the `cluster-init` command, which is proposed at each start until the
   * state has a cluster.
   */
  pending_init: z.unknown().nullable(),
  /**
   * A recovery that was requested on this host. The agent completes it when it starts, and then clears this
   * field (recover-store.ts).
   */
  pending_recovery: z.exactOptional(
    z.object({
      generation: z.number().int(),
      time: z.number(),
      words: z.array(z.string()),
      index: z.number().int(),
      term: z.number().int(),
    }),
  ),
  /**
   * Set if this host must rejoin a generation that was started without it. The agent completes that when it
   * starts, and then clears this field.
   */
  pending_follow: z.exactOptional(z.object(origin)),
  /**
   * Set if a member of a later generation has contacted this host. The host then takes no part in the cluster
   * until an operator decides what to do.
   */
  superseded: z.exactOptional(z.object(origin)),
});

export type MemberFile = Omit<z.infer<typeof schema>, 'pending_init'> & {
  readonly pending_init: Command | null;
};

const name = 'member.json';

/** Returns null if this host is in no cluster. */
export async function readMemberFile(records: Records): Promise<MemberFile | null> {
  const value = await records.read(name);
  if (value === null) return null;
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw new Error(`${records.pathOf(name)}: ${z.prettifyError(parsed.error)}`);
  return parsed.data as MemberFile;
}

export const writeMemberFile = (records: Records, file: MemberFile) => records.write(name, file);

/** The names of files that are stored next to `member.json`, and are meaningless without it. */
export const restore_file = 'restored.json';
export const witness_file = 'witnessed.json';

export async function removeMemberFile(records: Records): Promise<void> {
  const names = await records.list();
  for (const other of [restore_file, witness_file, secondary_network_file])
    if (names.includes(other)) await records.remove(other);
  await records.remove(name);
}
