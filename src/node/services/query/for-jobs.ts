/** Answers the queries that are submitted as jobs (ops/opcodes/queries.ts). Pure. */
import { cluster_key } from '../../../config/keys.ts';
import { shorten, wrongInput } from '../../../ops/params.ts';
import type { Question } from '../../../ops/types.ts';
import { version } from '../../base/host/version.ts';
import { clusterInfo } from '../rapi/routes/cluster-info.ts';
import { fieldsOf, runQuery } from './query.ts';
import { QueryError, type QueryWorld } from './types.ts';

/**
 * Returns the result of one query opcode.
 * @throws OpError `wrong_input` if the filter is invalid, or if a plain listing names an unknown field.
 */
export function answerJob(world: QueryWorld, question: Question): unknown {
  if (question.form === 'info') {
    const master = world.state.list('nodes').find((node) => node.member === world.leader);
    return clusterInfo(world.state.get('cluster', cluster_key)!, master?.name ?? null, version);
  }
  if (question.form === 'fields') return { fields: fieldsOf(question.what, question.fields) };
  const { form, what, fields, filter } = question;
  try {
    const answer = runQuery(world, what, fields, filter);
    if (form === 'cells') return answer;
    const unknown = answer.fields.find(({ kind }) => kind === 'unknown');
    if (unknown === undefined) return answer.data.map((cells) => cells.map(([, value]) => value));
    const known = fieldsOf(what, null).map(({ name }) => name);
    throw wrongInput(`unknown output field ${shorten(unknown.name)}: expected one of ${known.join(', ')}`);
  } catch (error) {
    throw error instanceof QueryError ? wrongInput(error.message) : error;
  }
}
