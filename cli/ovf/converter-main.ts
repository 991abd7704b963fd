/** The entry point that bin/skein starts when it is called as `ovfconverter`. */

import { writeErr, writeOut } from '../runtime/standard-streams.ts';
import { runConverter } from './converter.ts';

void runConverter(process.argv.slice(2), {
  cwd: process.cwd(),
  out: writeOut,
  err: writeErr,
}).then((status) => {
  process.exitCode = status;
});
