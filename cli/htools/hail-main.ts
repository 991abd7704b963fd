/**
 * The entry point of `hail`, Ganeti's instance allocator, as a separate program. Ganeti's masterd starts it
 * for each instance, many times a minute, and the start of Node.js already takes half of its run time. It
 * therefore loads only the modules that it needs.
 */
import { hail } from './hail.ts';
import { runProgram } from './program.ts';
import { real_world } from './world.ts';

// Top-level await is not available, because this file is bundled as CommonJS, which starts faster.
void runProgram(hail, process.argv.slice(2), real_world).then((status) => {
  process.exitCode = status;
});
