/** The URLs of Ganeti's monitoring agent. */
import { type Collector, reportText } from './report.ts';

export interface MondAnswer {
  readonly status: 200 | 403 | 404;
  readonly body: string;
}

const categoryOf = ({ category }: Collector): string => category ?? 'default';

export async function answerMond(
  url: string,
  active: readonly Collector[],
  wall_s: () => number,
): Promise<MondAnswer> {
  const path = url
    .split('?')[0]!
    .split('/')
    .filter((part) => part !== '')
    .join('/');
  const report = async (collector: Collector) => reportText(collector, await collector.data(), wall_s());
  const found = (body: string): MondAnswer => ({ status: 200, body });
  if (path === '') return found('[1]');
  if (path === '1') return found('null');
  if (path === '1/list/collectors')
    return found(JSON.stringify(active.map((one) => [one.name, categoryOf(one), one.kind])));
  if (path === '1/report/all') return found(`[${(await Promise.all(active.map(report))).join(',')}]`);
  const collector = active.find((one) => path === `1/report/${categoryOf(one)}/${one.name}`);
  if (collector) return found(await report(collector));
  const is_report = /^1\/report(\/|$)/.test(path);
  return {
    status: 404,
    body: is_report ? 'Unable to produce a report for the requested resource' : 'Resource not found',
  };
}
