/**
 * The routes under `/skein/v1/sites`. A site is another cluster that is paired with this one for the
 * replication of instances. Pairing two clusters has no route here, and uses `/skein/v1/calls` instead.
 */

import * as z from 'zod';
import { HttpError } from '../../../base/api/http-error.ts';
import { siteStatus } from '../../../local/sites/status/status-types.ts';
import { type Resource, submits } from '../resource.ts';
import { typedRoute } from '../typed-route.ts';

const base = '/skein/v1/sites';
/**
 * Allows cached results, because clients poll every few seconds, and checking whether the stopped copies of
 * instances could start runs programs on the nodes.
 */
const polled = { max_age_ms: 30_000 };

const action = (verb: string, opcode: string, about: string): Resource =>
  submits('POST', `${base}/{name}/${verb}`, {
    opcode,
    about,
    fixed: ({ path }) => ({ site_name: path['name'] }),
    body: true,
  });

export const site_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Returns the status of the other sites and of the replicated instances',
    { result: z.array(siteStatus) },
    ({ signal }, _body, cluster) => cluster.call('site.status', polled, signal),
  ),
  typedRoute(
    `GET ${base}/{name}`,
    'Returns the status of one site',
    { result: siteStatus },
    async ({ path, signal }, _body, cluster) => {
      const found = (await cluster.call('site.status', polled, signal)).find(
        ({ name }) => name === path['name'],
      );
      if (found === undefined) throw new HttpError(404, 'Not Found');
      return found;
    },
  ),
  action('rehearse', 'OP_SITE_REHEARSE', 'Boots copies of the standby instances on an isolated network'),
  action('switch', 'OP_SITE_SWITCH', 'Moves instances to that site without losing data'),
  action('promote', 'OP_SITE_PROMOTE', 'Runs the instances of a lost site here'),
  action('release', 'OP_SITE_RELEASE', 'Gives up the disks of diverged instances'),
];
