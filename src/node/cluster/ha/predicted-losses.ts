/**
 * Pure functions that correct a capacity report with what automatic repair would really do after each
 * failure. The report itself considers only free capacity.
 */
import type { Node } from '../../../config/model.ts';
import type { FailureForecast } from '../../../ops/planning/failure-forecast.ts';
import type { ClusterReport, LossReport } from '../../../placement/capacity/cluster-report.ts';
import { describeLoss, one_node } from '../../../placement/redundancy/loss.ts';
import { outlooks, type PredictionView } from './outlook.ts';

const isBorne = ({ homeless, quorum_lost }: LossReport): boolean =>
  homeless.length === 0 && quorum_lost === undefined;

/** @param forecasts The forecasts for the nodes whose single failure the report covers. */
export function withPrediction(
  view: PredictionView,
  report: ClusterReport,
  forecasts: readonly FailureForecast[],
): ClusterReport {
  const { state } = view;
  const outlookOf = outlooks(view);
  const nodes = new Map(state.list('nodes').map((node) => [node.name, node]));
  const by_node = new Map(forecasts.map((forecast) => [forecast.node, forecast]));

  function predicted(loss: LossReport): LossReport {
    const failed = loss.nodes.flatMap((name): Node | readonly [] => nodes.get(name) ?? []);
    const { quorum, running, left_down } = outlookOf(failed);
    const forecast = failed.length === 1 ? by_node.get(failed[0]!.name) : undefined;
    const texts = new Map(loss.homeless.map(({ name, text }) => [name, text]));
    // The forecast has placed the running guests as a failover would, so it overrides the report's estimate
    // from total capacity.
    if (forecast) for (const { name } of running) texts.delete(name);
    for (const { shortfalls, unprotected } of failed.flatMap(({ name }) => by_node.get(name) ?? [])) {
      for (const { instance, text } of shortfalls) texts.set(instance.name, text);
      for (const { name, text } of unprotected) texts.set(name, text);
    }
    for (const { name, uuid } of running)
      if (left_down.has(uuid)) texts.set(name, `${name} would stay down: ${left_down.get(uuid)}`);
    const figures = new Map(loss.homeless.map((one) => [one.name, one]));
    const left = `${quorum.voters_left} of ${quorum.voters} voters would be left`;
    return {
      ...loss,
      homeless: [...texts].map(([name, text]) => ({
        name,
        short_memory_mib: figures.get(name)?.short_memory_mib ?? 0,
        short_disk_mib: figures.get(name)?.short_disk_mib ?? 0,
        text,
      })),
      ...(!quorum.survives && { quorum_lost: quorum.reason ?? left }),
    };
  }

  const losses = report.losses.map(predicted);
  const failing = losses.filter((loss) => !isBorne(loss));
  const holds = (what: string): boolean =>
    what === describeLoss(one_node) ? failing.every((loss) => loss.nodes.length > 1) : failing.length === 0;
  return { ...report, losses, borne: report.borne.filter(holds) };
}
