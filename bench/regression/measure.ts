/**
 * Runs one benchmark of one version, and sends its samples to the parent process. The versions cannot share a
 * process, because the environment tells a lab from which installation it restarts a host.
 */
import process from 'node:process';
import { benchmarks, loadFigure, measureHeadline } from './benchmarks.ts';

const [root, name] = process.argv.slice(2);
const benchmark = benchmarks.find((one) => one.name === name)!;
const stop = new AbortController();
// The parent process passes an interrupt on, and the lab must be removed in either case.
process.on('SIGINT', () => undefined);
process.once('message', (reason) => stop.abort(new Error(String(reason))));
process.once('disconnect', () => stop.abort(new Error('interrupted')));

const result = await loadFigure(root!, benchmark)
  .then((figure) => measureHeadline(figure, benchmark, stop.signal))
  .catch((error: Error) => error.message);
process.send!(result, () => process.exit(0));
