/** `skein site`: a second cluster that keeps standby copies of instances (docs/guide/second-site.md). */

import type { Command } from 'commander';
import type { Register, Wrap } from '../../runtime/register.ts';
import { addCompareCommand } from './site-compare.ts';
import { addEditCommands } from './site-edit.ts';
import { addPairCommands } from './site-pair.ts';
import { addRehearseCommand } from './site-rehearse.ts';
import { addRoleCommands } from './site-roles.ts';
import { addStatusCommand } from './site-status.ts';

const parts: readonly ((site: Command, wrap: Wrap) => void)[] = [
  addPairCommands,
  addEditCommands,
  addStatusCommand,
  addCompareCommand,
  addRehearseCommand,
  addRoleCommands,
];

export const register: Register = (program, wrap) => {
  const site = program
    .command('site')
    .description('pair with a second site, rehearse its use and switch to it');
  for (const addCommands of parts) addCommands(site, wrap);
};
