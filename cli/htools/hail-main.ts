/**
 * hail as a program of its own: Ganeti's masterd starts it for each instance, many times a minute, and half
 * of its time is Node's own start. Whatever it does not need is not even read.
 */
import { hail } from './hail.ts';
import { runProgram } from './program.ts';
import { real_world } from './world.ts';

// No wait at the top: this is bundled as CommonJS, which starts faster.
void runProgram(hail, process.argv.slice(2), real_world).then((status) => {
  process.exitCode = status;
});
