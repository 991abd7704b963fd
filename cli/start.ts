/**
 * What bin/skein starts: finds the program that has what was typed, and code for it that V8 compiled before.
 * To compile it again would take longer than most commands do. Node's own cache (NODE_COMPILE_CACHE) has only
 * functions that are compiled while a file is loaded; here are all that the same command used last time, in a
 * file for each command, in the same directory. Built as CommonJS, whose `require` and `__dirname` it hands
 * on.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Script } from 'node:vm';

/** The next word is one of their commands, or the command line fails: so there are only so many files. */
const nouns = /^(gnt-[a-z]+|cluster|group|instance|job|network|node)$/;
/** Characters by which a bundle's first line, a comment, tells it from all others (scripts/build.mjs). */
const id_length = 16;

/** undefined: there is none, or it is another bundle's. */
function compiledBefore(path: string, id: string): Buffer | undefined {
  try {
    const bytes = readFileSync(path);
    return bytes.toString('latin1', 0, id_length) === id ? bytes.subarray(id_length) : undefined;
  } catch {
    return undefined;
  }
}

/** Whole or not at all, even if the power fails: V8 trusts what it is given. */
function keep(path: string, id: string, code: Buffer): void {
  const temporary = `${path}.${process.pid}`;
  try {
    writeFileSync(temporary, Buffer.concat([Buffer.from(id, 'latin1'), code]), { flush: true });
    renameSync(temporary, path);
  } catch {
    // Not everybody who may type a command may write there: for them it is compiled each time.
  }
}

function run(bundle: string, compiled: string): void {
  const source = readFileSync(bundle, 'latin1');
  const id = source.slice(2, 2 + id_length);
  const cachedData = compiledBefore(compiled, id);
  const script = new Script(`(function(exports,require,module,__filename,__dirname){${source}\n})`, {
    filename: bundle,
    ...(cachedData === undefined ? {} : { cachedData }),
  });
  // It is rejected after an update of Node.
  if (cachedData === undefined || script.cachedDataRejected === true)
    process.on('exit', (status) => {
      if (status === 0) keep(compiled, id, script.createCachedData());
    });
  script.runInThisContext()(exports, require, module, bundle, __dirname);
}

const names_agent = process.argv[2] === '--remote' || process.argv[2] === '--socket';
const [noun = '', command = ''] = process.argv.slice(names_agent ? 4 : 2);
const directory = process.env['NODE_COMPILE_CACHE'];
// This choice only affects speed: the smaller bundle hands over to the whole one for the groups that it
// lacks.
if (directory && nouns.test(noun) && /^[a-z][a-z-]*$/.test(command))
  run(join(__dirname, 'skein-often.cjs'), join(directory, `${noun}-${command}`));
else require(join(__dirname, 'skein-whole.cjs'));
