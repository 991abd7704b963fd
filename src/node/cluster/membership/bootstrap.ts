/**
 * Creates a new cluster on this host. Everything is validated before anything is written. `member.json` is
 * written last, so a crash in between leaves a host that is in no cluster.
 */

import * as z from 'zod';
import { switchOf } from '../../../config/nodes/node-switch.ts';
import { createState } from '../../../config/store/state.ts';
import { bootstrapLog } from '../../../consensus/index.ts';
import type { Env } from '../../../runtime/env.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { Host } from '../../base/host/host.ts';
import { switchProblem } from '../../local/guests/host-switch.ts';
import { init_schema, initCommand } from './init-command.ts';
import { type MemberFile, writeMemberFile } from './member-file.ts';
import { chooseAddress } from './own-address.ts';

export interface FoundingDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly boot: number;
  readonly boot_id: string;
  /** Absent in simulations. */
  readonly drivers?: Pick<Drivers, 'switches'>;
}

/**
 * Writes the Raft log and `member.json` that make this host the cluster's first member.
 * @throws ApiFailure `invalid` that names the parameter. Nothing has been changed in that case.
 */
export async function found(deps: FoundingDeps, params: unknown): Promise<MemberFile> {
  const { options, env, host } = deps;
  const parsed = init_schema.safeParse(params);
  if (!parsed.success) {
    throw new ApiFailure(
      'invalid',
      `cluster.init: ${z.prettifyError(parsed.error)}`,
      'skein cluster init --help',
    );
  }
  const wanted = parsed.data;
  const { primary_ip, addresses } = chooseAddress(options.listen, host.addresses?.() ?? [], {
    wanted: wanted.primary_ip,
  });
  const cluster_uuid = env.uuid();
  const node_uuid = env.uuid();
  const command = initCommand(
    { ...wanted, primary_ip },
    {
      time: env.wall_s(),
      cluster_uuid,
      group_uuid: env.uuid(),
      node_uuid,
      peer_id: host.peer_id,
      addresses,
      boot: deps.boot,
      machine: { id: host.machine_id, boot_id: deps.boot_id },
    },
  );
  // Apply the command to a temporary state first, so that a command which would be refused later changes
  // nothing on disk.
  const trial = createState().apply(1, command);
  if (!trial.ok) throw new ApiFailure('invalid', trial.error.message, 'skein cluster init --help');
  const no_switch = await switchProblem(
    deps.drivers ?? {},
    switchOf(command.cluster, command.group, command.node),
  );
  if (no_switch !== null) throw new ApiFailure('invalid', no_switch, 'skein cluster init --help');
  await host.wipe();
  await bootstrapLog(await host.openLogDisk(), {
    voters: [1],
    learners: [],
    voters_outgoing: [],
    learners_next: [],
    auto_leave: false,
  });
  const file: MemberFile = {
    version: 1,
    cluster_uuid,
    cluster_name: wanted.cluster_name,
    generation: 1,
    member: 1,
    node_uuid,
    node_name: wanted.node_name,
    peers: [{ member: 1, peer_id: host.peer_id, addresses: [...addresses] }],
    pending_init: command,
  };
  await writeMemberFile(host.membership, file);
  return file;
}
