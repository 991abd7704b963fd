/**
 * `skein inventory`: a dynamic inventory for Ansible, from the local agent or the remote API
 * (docs/guide/ansible.md).
 */

import { resolve } from 'node:path';
import { collect } from '../options/collect.ts';
import { addExamples } from '../runtime/examples.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { createRemoteClient, type RemoteClient } from './client.ts';
import {
  hostVariables,
  type InventoryRow,
  inventory_fields,
  inventoryOf,
  isReservedName,
} from './inventory.ts';
import { readToken } from './login.ts';
import { readCaFile, remoteSettings } from './settings.ts';

interface Options {
  readonly host?: string;
  readonly endpoint?: readonly string[];
  readonly tokenFile?: string;
  readonly caFile?: string;
}

interface Cells {
  readonly data: readonly (readonly (readonly [status: number, value: unknown])[])[];
}

/**
 * How long to keep trying the cluster's nodes. This is long enough to wait out the election of a new leader.
 */
const timeout_ms = 15_000;
const help = 'skein inventory --help';

/**
 * Returns a client for the remote API, or null if neither the options nor the environment name a remote
 * cluster.
 */
function remoteClient(
  { terminal: { env, cwd }, globals, remote_choice }: Session,
  { endpoint, tokenFile, caFile }: Options,
): RemoteClient | null {
  try {
    const settings = remoteSettings(env, {
      timeout_ms,
      name: globals.remote ?? (endpoint ? undefined : remote_choice?.name),
      ...(endpoint && { endpoints: endpoint }),
      token: tokenFile && readToken(resolve(cwd, tokenFile)),
      ca: caFile && readCaFile(resolve(cwd, caFile)),
    });
    if (settings.token || settings.name) return createRemoteClient(settings);
    if (settings.endpoints.length === 0 && (endpoint ?? tokenFile ?? caFile) === undefined) return null;
    throw new Error('the token is missing or empty: give it with --token-file or in SKEIN_API_TOKEN');
  } catch (error) {
    throw usageError((error as Error).message, help);
  }
}

async function readInstances(session: Session, options: Options): Promise<readonly InventoryRow[]> {
  const client = remoteClient(session, options);
  const { data }: Cells = client
    ? await client
        .request<Cells>('GET', `/2/query/instance?fields=${inventory_fields}`)
        .catch((error: Error) => {
          throw new CliError(error.message, help);
        })
    : await session.cells({ what: 'instance', fields: inventory_fields, filter: null });
  return data.map((cells) =>
    Object.fromEntries(inventory_fields.map((field, at) => [field, cells[at]?.[1] ?? null])),
  ) as unknown as InventoryRow[];
}

async function printInventory(session: Session, options: Options): Promise<void> {
  const rows = (await readInstances(session, options)).filter(({ name }) => name && !isReservedName(name));
  if (options.host === undefined) return session.printJson(inventoryOf(rows));
  const row = rows.find(({ name }) => name === options.host);
  session.printJson(row ? hostVariables(row) : {});
}

export const register: Register = (program, wrap) => {
  addExamples(
    program.command('inventory'),
    { note: 'On a node', line: 'skein inventory' },
    {
      note: 'On a workstation',
      line: 'skein inventory --endpoint host1,host2 --token-file token.txt --ca-file cluster.pem',
    },
  )
    .description('print the instances as a dynamic inventory for Ansible')
    .option('--list', 'print all hosts and groups (the default)')
    .option('--host <instance>', 'print the variables of one host')
    .option(
      '--endpoint <host[:port],...>',
      'nodes to ask through the remote API (default: $SKEIN_ENDPOINTS, or the local agent)',
      collect,
    )
    .option('--token-file <file>', 'file with the API token (default: the token in $SKEIN_API_TOKEN)')
    .option('--ca-file <file>', 'CA certificate (PEM) of the cluster (default: $SKEIN_CA_FILE)')
    .action(wrap(printInventory));
};
