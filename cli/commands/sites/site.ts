/** `skein site`: a second cluster that keeps standby copies of instances (docs/guide/second-site.md). */

import type { Command } from 'commander';
import type { Register, Wrap } from '../../runtime/register.ts';

const parts: readonly ((site: Command, wrap: Wrap) => void)[] = [];

export const register: Register = (program, wrap) => {
  const site = program
    .command('site')
    .description('pair with a second site, rehearse its use and switch to it');
  for (const addCommands of parts) addCommands(site, wrap);
};
