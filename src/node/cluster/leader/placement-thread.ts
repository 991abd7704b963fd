/**
 * The entry point of a placement worker thread. It keeps a copy of the cluster, and answers requests one at a
 * time.
 */
import { parentPort } from 'node:worker_threads';
import { answerAsk } from '../../../placement/answer-ask.ts';
import { makeReport } from '../../../placement/reports.ts';
import { joinView } from '../../../placement/view-parts.ts';
import {
  createMirror,
  type WorkerAnswer,
  type WorkerRequest,
  type WorkerResponse,
} from './placement-mirror.ts';

const mirror = createMirror();

function answerTo(request: WorkerRequest): WorkerAnswer {
  if ('report' in request) return makeReport(request.view, request.report);
  return answerAsk(joinView(mirror.take(request.diff)), request.ask);
}

parentPort?.on('message', (request: WorkerRequest) => {
  let response: WorkerResponse;
  try {
    response = { id: request.id, answer: answerTo(request) };
  } catch (error) {
    response = { id: request.id, error: error instanceof Error ? error.message : String(error) };
  }
  parentPort?.postMessage(response);
});
