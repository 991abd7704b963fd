/**
 * Builds the actions of the Sites page. They always name their instances, so that a job affects only those
 * that the dialog showed.
 */

import { uncomparedWarning } from '../../src/text/site-warnings.ts';
import type { Action } from '../actions/action.ts';
import { plural } from '../format.ts';

type Names = readonly string[];

const subject = (names: Names): string => (names.length === 1 ? names[0]! : plural(names.length, 'instance'));

export const rehearseAction = (site_name: string, instances: Names): Action => ({
  title: `Rehearse ${subject(instances)}`,
  verb: 'Rehearse',
  text: 'Copies of the standbys are booted on an isolated network, and then removed. Replication continues.',
  commands: [['site', 'rehearse', site_name, ...instances]],
  jobs: [[{ OP_ID: 'OP_SITE_REHEARSE', site_name, instances }]],
});

export const switchAction = (site_name: string, instances: Names, accept_differences = false): Action => ({
  title: `Switch ${subject(instances)} to ${site_name}`,
  verb: 'Switch',
  text: `The guests are shut down here and started at site ${site_name}. No data is lost.`,
  commands: [
    ['site', 'switch', site_name, ...instances, ...(accept_differences ? ['--accept-differences'] : [])],
  ],
  jobs: [
    [{ OP_ID: 'OP_SITE_SWITCH', site_name, instances, ...(accept_differences && { accept_differences }) }],
  ],
});

/** @param point The recovery point, or '' for the newest. */
export const promoteAction = (
  site_name: string,
  instances: Names,
  point: string,
  ignore_peer: boolean,
): Action => ({
  title: `Promote ${subject(instances)}`,
  verb: 'Promote',
  text: `Do this if site ${site_name} is lost. If it is only cut off, the guests will run at both sites until the link returns.`,
  loses: ['Everything that the guests wrote after their recovery points'],
  confirm: site_name,
  commands: [
    [
      'site',
      'promote',
      site_name,
      ...instances,
      ...(point ? ['--point', point] : []),
      ...(ignore_peer ? ['--ignore-peer'] : []),
    ],
  ],
  jobs: [
    [
      {
        OP_ID: 'OP_SITE_PROMOTE',
        site_name,
        instances,
        ...(point && { point }),
        ...(ignore_peer && { ignore_peer }),
      },
    ],
  ],
});

export const releaseAction = (site_name: string, instances: Names, uncompared: Names = []): Action => ({
  title: `Release ${subject(instances)}`,
  verb: 'Release',
  text: [
    `The diverged instances become standbys, and their disks are overwritten with the data of site ${site_name}.`,
    ...(uncompared.length > 0 ? [uncomparedWarning(site_name, subject(uncompared))] : []),
  ].join(' '),
  loses: [`Everything on these disks that site ${site_name} does not have`],
  confirm: site_name,
  commands: [['site', 'release', site_name, ...instances]],
  jobs: [[{ OP_ID: 'OP_SITE_RELEASE', site_name, instances }]],
});

export const replicateAction = (site_name: string, instances: Names): Action => ({
  title: `Replicate ${subject(instances)} now`,
  verb: 'Replicate',
  text: `A new recovery point is sent to site ${site_name}.`,
  commands: [['replication', 'run', '--to', site_name, ...instances]],
  jobs: [[{ OP_ID: 'OP_REPLICATION_RUN', site_name, instances }]],
});
