/** A worker thread of hasher.ts. It answers the tasks in order. */

import { parentPort } from 'node:worker_threads';
import { createTaskRunner, type HashTask } from './hash-tasks.ts';

const run = createTaskRunner();
parentPort!.on('message', (task: HashTask) => parentPort!.postMessage(run(task)));
