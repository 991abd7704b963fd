/**
 * The entry point that bin/skein starts. It chooses the bundle that has the typed command, and loads it with
 * cached V8 code, because compiling it takes longer than most commands do. Node's own cache
 * (NODE_COMPILE_CACHE) holds only the functions that are compiled while a file loads. This cache holds all
 * functions that the command used when it was cached, in one file for each command in the same directory.
 * This file is built as CommonJS, and passes its `require` and `__dirname` on to the bundle.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Script } from 'node:vm';

/**
 * Matches the command groups that get a cache file for each subcommand. A file is written only after a
 * command has succeeded, so mistyped commands cannot add files.
 */
const nouns = /^(gnt-[a-z]+|cluster|group|instance|job|network|node)$/;
/**
 * The length of the ID in the comment on a bundle's first line, which identifies the build
 * (scripts/build.mjs).
 */
const id_length = 16;

/** Returns the cached code, or undefined if there is none or it belongs to another build. */
function readCache(path: string, id: string): Buffer | undefined {
  try {
    const bytes = readFileSync(path);
    return bytes.toString('latin1', 0, id_length) === id ? bytes.subarray(id_length) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Writes the cache file atomically, even across a power failure, because V8 does not validate the cached
 * code.
 */
function writeCache(path: string, id: string, code: Buffer): void {
  const temporary = `${path}.${process.pid}`;
  try {
    writeFileSync(temporary, Buffer.concat([Buffer.from(id, 'latin1'), code]), { flush: true });
    renameSync(temporary, path);
  } catch {
    // Not every user may write to the cache directory. For those who may not, the bundle is compiled on each
    // run.
  }
}

function run(bundle: string, compiled: string): void {
  const source = readFileSync(bundle, 'latin1');
  const id = source.slice(2, 2 + id_length);
  const cachedData = readCache(compiled, id);
  const script = new Script(`(function(exports,require,module,__filename,__dirname){${source}\n})`, {
    filename: bundle,
    ...(cachedData === undefined ? {} : { cachedData }),
  });
  // Write the cache if it is missing or V8 has rejected it, which happens after an update of Node.js.
  if (cachedData === undefined || script.cachedDataRejected === true)
    process.on('exit', (status) => {
      if (status === 0) writeCache(compiled, id, script.createCachedData());
    });
  script.runInThisContext()(exports, require, module, bundle, __dirname);
}

const names_agent = process.argv[2] === '--remote' || process.argv[2] === '--socket';
const [noun = '', command = ''] = process.argv.slice(names_agent ? 4 : 2);
const directory = process.env['NODE_COMPILE_CACHE'];
// This choice only affects speed. The smaller bundle has the commands that are used often, and hands over to
// the whole bundle for the command groups that it lacks.
if (directory && nouns.test(noun) && /^[a-z][a-z-]*$/.test(command))
  run(join(__dirname, 'skein-often.cjs'), join(directory, `${noun}-${command}`));
else require(join(__dirname, 'skein-whole.cjs'));
