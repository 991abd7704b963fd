/**
 * The Terraform resource `skein_port_forward`. A forward cannot be an attribute of its network, because it
 * depends on an instance, which depends on the network.
 */

import { isIPv4 } from 'node:net';
import type { OpInput } from '../../src/config/model.ts';
import { JobFailed } from '../cluster/jobs.ts';
import { queryRows } from '../cluster/query.ts';
import { integer, text } from '../model/attributes.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Forward = Named & Readonly<{ network: string; address: string; target_port: number }>;

/** Formats a forward for the cluster. It refuses values that would be read back differently. */
function textOf({ name, address, target_port }: Forward): string {
  if (!/^(tcp|udp):[1-9]\d*$/.test(name))
    throw new Error(`name is ${name}: expected tcp or udp and a port, such as tcp:8080`);
  if (!isIPv4(address)) throw new Error(`address is ${address}: expected an IPv4 address`);
  return `${name}:${address}:${target_port}`;
}

const change = (network_name: string, remove: readonly Forward[], add: readonly Forward[]): OpInput[] => [
  {
    OP_ID: 'OP_NETWORK_SET_PARAMS',
    network_name,
    skein_remove_forwards: remove.map(textOf),
    skein_add_forwards: add.map(textOf),
  },
];

const actions = byJobs<Forward>({
  create: (wanted) => change(wanted.network, [], [wanted]),
  update: (present, wanted) => change(present.network, [present], [wanted]),
  remove: (present) => change(present.network, [present], []),
});

export const port_forward: Resource<Forward> = {
  type: 'skein_port_forward',
  about: 'A port of the master IP that leads into a private network.',
  id_field: 'name',
  filtered_by: 'network',
  attributes: {
    id: text('The same as the name.', { output: true }),
    name: text('The protocol and the port of the master IP, such as `tcp:8080`.', {
      required: true,
      replaces: true,
    }),
    network: text('The name of the private network.', {
      required: true,
      replaces: true,
      refers: ['network'],
    }),
    // The cluster removes a forward together with its instance, so there may be nothing left to update.
    address: text('The IPv4 address of an instance, or a reserved address.', {
      required: true,
      replaces: true,
    }),
    target_port: integer('The port at that address.', { required: true }),
  },
  async read(session, { value: name }) {
    const networks = await queryRows<{ name: string; forwards: string[] | null }>(session, 'network', [
      'name',
      'forwards',
    ]);
    for (const network of networks)
      for (const [protocol, port, address, target_port] of (network.forwards ?? []).map((each) =>
        each.split(':'),
      ))
        if (`${protocol}:${port}` === name)
          return { id: name, name, network: network.name, address, target_port: Number(target_port) };
    return null;
  },
  ...actions,
  checkCreate: (context, wanted) =>
    actions.checkCreate(context, wanted).catch((error: unknown) => {
      // The same apply may first create the network, or give the address to an instance.
      const may_change = [...context.session.pending].some((key) => /^skein_(network|instance)\//.test(key));
      if (!(error instanceof JobFailed && may_change)) throw error;
    }),
};
