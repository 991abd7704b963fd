/**
 * Collects the sections of a support bundle, which is one text file for diagnosing a cluster. If a section
 * cannot be read, it contains the reason, and the other sections are still collected.
 */
import type { AgentStatus } from '../../../src/node/base/api/api-data.ts';
import { version } from '../../../src/node/base/host/version.ts';
import type { QueryKind } from '../../../src/node/services/api/api-types.ts';
import { redactSecrets } from '../../../src/text/redact.ts';
import type { Row } from '../../output/fields.ts';
import type { Session } from '../../runtime/session.ts';
import { dataText, logLineText } from './bundle-text.ts';

export interface Section {
  readonly title: string;
  readonly text: string;
  readonly missing: boolean;
}

const configuration: readonly QueryKind[] = [
  'cluster',
  'group',
  'node',
  'network',
  'firewall',
  'instance',
  'disk',
  'snapshot',
  'image',
  'schedule',
  'lock',
];
const job_fields = ['id', 'status', 'summary', 'received_ts', 'end_ts', 'opstatus', 'oplog', 'opresult'];
const recent_jobs = 200;
const nodes_at_once = 8;

async function section(title: string, text: Promise<string>): Promise<Section> {
  try {
    return { title, text: await text, missing: false };
  } catch (error) {
    return { title, text: `Not available: ${redactSecrets((error as Error).message)}`, missing: true };
  }
}

const data = (title: string, value: Promise<unknown>): Promise<Section> =>
  section(title, value.then(dataText));

function logOf(session: Session, node: string, lines: number): Promise<Section> {
  const text = session
    .call('node.log', { node, lines })
    .then((page) => page.lines.map(logLineText).join('\n'));
  return section(`${node}: log`, text);
}

/**
 * Returns the newest jobs, with the results of only their failed opcodes. The result of a successful opcode
 * may repeat its parameters, which must stay out of the bundle.
 */
function recentJobs(jobs: readonly Row[]): readonly Row[] {
  return jobs
    .toSorted((a, b) => Number(a['id']) - Number(b['id']))
    .slice(-recent_jobs)
    .map(({ opresult, ...job }) => ({
      ...job,
      errors: (opresult as unknown[]).filter((_result, at) => (job['opstatus'] as string[])[at] === 'error'),
    }));
}

async function* clusterSections(session: Session, lines: number): AsyncGenerator<Section> {
  const health = session.call('health', {});
  yield data('health', health);
  let stale = await health.then(
    ({ quorum }) => !quorum.ok,
    () => true,
  );
  async function rows(resource: QueryKind, fields?: readonly string[]): Promise<readonly Row[]> {
    try {
      return (await session.call('query', { resource, stale, ...(fields && { fields }) })).rows;
    } catch (error) {
      if (stale) throw error;
      // The leader may have been lost since the health check, so fall back to this node's local data.
      stale = true;
      return rows(resource, fields);
    }
  }
  for (const kind of configuration) yield data(`${kind} list`, rows(kind));
  yield data('ACME', session.call('acme.status', { stale }));
  yield data('recent jobs', rows('job', job_fields).then(recentJobs));

  const nodes = rows('node', ['name']).then((found) => found.map(({ name }) => String(name)));
  yield data('nodes in this bundle', nodes);
  const names = await nodes.catch(() => []);
  for (let at = 0; at < names.length; at += nodes_at_once) {
    yield* names
      .slice(at, at + nodes_at_once)
      .flatMap((node) => [
        ...(['status', 'host', 'verify'] as const).map((part) =>
          data(`${node}: ${part}`, session.call('node.report', { node, part })),
        ),
        logOf(session, node, lines),
      ]);
  }
}

/**
 * Yields the sections of the bundle in order.
 * @param lines how many of the last lines of each log to include
 */
export async function* bundleSections(
  session: Session,
  status: AgentStatus,
  lines: number,
): AsyncGenerator<Section> {
  const time = new Date(session.terminal.now_ms()).toISOString();
  yield {
    title: 'Skein support bundle',
    text: dataText({ time, version, written_on: status }),
    missing: false,
  };
  if (status.in_cluster) return yield* clusterSections(session, lines);
  yield data(`${status.name}: host`, session.call('host.check', {}));
  yield logOf(session, status.name, lines);
}
