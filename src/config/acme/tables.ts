/** Declares the ACME table of the replicated state. The table has one row while ACME is enabled. */
import { table } from '../store/declare-table.ts';
import type { Acme } from './acme-schemas.ts';

export const acme_tables = {
  acme: table<Acme>({ level: 4, what: 'ACME settings (skein cluster acme disable)' }),
};
