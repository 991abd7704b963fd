/**
 * Shows the state of the hosts of a lab (a test cluster on one machine): the injected faults, their
 * processes, and the status of their agents. A host's keeper is the process that supervises its agent.
 */

import type { AgentStatus } from '../../src/node/base/api/api-data.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { type Column, formatTable } from '../output/table.ts';
import type { Session } from '../runtime/session.ts';
import { agentStatus, processesOfHosts } from './host.ts';
import type { Lab } from './lab.ts';
import { isAlive } from './proc.ts';
import { type HostState, loadState } from './record.ts';

export interface LabHostStatus {
  readonly name: string;
  readonly address: string;
  readonly namespace: string | null;
  readonly socket: string;
  readonly power: HostState['power'];
  readonly cut: HostState['cut'];
  readonly frozen: boolean;
  readonly keeper_pid: number | null;
  readonly processes: number;
  /** The agent's status, or null if it does not answer. */
  readonly agent: AgentStatus | null;
}

export async function labStatus(lab: Lab): Promise<readonly LabHostStatus[]> {
  const processes = processesOfHosts(lab.nodes);
  // The timeout grows with the lab's size, because all agents answer at once on the same processors.
  const timeout_ms = Math.max(1_000, 25 * lab.nodes.length);
  return Promise.all(
    lab.nodes.map(async (node, at) => {
      const state = loadState(node);
      const alive = state.keeper !== null && isAlive(state.keeper);
      let agent: AgentStatus | null = null;
      if (alive && !state.frozen) {
        try {
          agent = await agentStatus(node, timeout_ms);
        } catch (error) {
          // An agent that does not answer is not an error here. The table shows it as "no answer".
          if (!(error instanceof ApiCallError)) throw error;
        }
      }
      return {
        name: node.name,
        address: node.address,
        namespace: node.namespace,
        socket: node.socket,
        power: state.power,
        cut: state.cut,
        frozen: state.frozen,
        keeper_pid: alive ? (state.keeper?.pid ?? null) : null,
        processes: processes[at]!.length,
        agent,
      };
    }),
  );
}

function condition(host: LabHostStatus): string {
  if (host.power === 'off') return 'off';
  const words = [];
  if (host.keeper_pid === null) words.push('KEEPER DEAD');
  if (host.frozen) words.push('frozen');
  if (host.cut !== 'none') words.push(host.cut === 'both' ? 'cut' : `cut ${host.cut}`);
  return words.length === 0 ? 'on' : words.join(', ');
}

function role(agent: AgentStatus | null): string {
  if (!agent) return 'no answer';
  if (!agent.in_cluster) return 'not in a cluster';
  return `${agent.role}${agent.master_ip_held ? ', master IP' : ''}`;
}

export async function printLabStatus(session: Session, lab: Lab): Promise<void> {
  const hosts = await labStatus(lab);
  if (session.globals.json) {
    session.printJson({ dir: lab.dir, master_ip: lab.master_ip, client: lab.client, hosts });
    return;
  }
  const columns = ['Host', 'Address', 'State', 'Keeper', 'Agent', 'Procs', 'Role'].map(
    (title): Column => ({
      title,
      align: title === 'Keeper' || title === 'Agent' || title === 'Procs' ? 'right' : 'left',
    }),
  );
  const rows = hosts.map((host) => [
    host.name,
    host.address,
    condition(host),
    host.keeper_pid === null ? '-' : String(host.keeper_pid),
    host.agent === null ? '-' : String(host.agent.pid),
    String(host.processes),
    host.power === 'off' ? '-' : role(host.agent),
  ]);
  session.printLines(formatTable(columns, rows, { headers: true, separator: null }));
}
