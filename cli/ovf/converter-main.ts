/** What bin/skein starts when it is called as `ovfconverter`. */

import { runConverter } from './converter.ts';

void runConverter(process.argv.slice(2), {
  cwd: process.cwd(),
  out: (text) => void process.stdout.write(text),
  err: (text) => void process.stderr.write(text),
}).then((status) => {
  process.exitCode = status;
});
