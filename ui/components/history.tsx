/** Graphs of the recorded usage of a node or an instance, with a choice of period. */
import { signal } from '@preact/signals';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Graph, type GraphProps } from './graph.tsx';
import { Card, Grid } from './page.tsx';
import { Empty, Loaded } from './states.tsx';

export interface HistoryGraph extends Pick<GraphProps, 'title' | 'format' | 'max'> {
  /** The label of each line, by the name of its series in the API. */
  readonly lines: Readonly<Record<string, string>>;
}

interface History {
  readonly time: readonly number[];
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
}

interface Props {
  readonly kind: 'nodes' | 'instances';
  readonly name: string;
  readonly graphs: readonly HistoryGraph[];
}

const periods = { '10 min': 600, '1 h': 3_600, '6 h': 21_600, '24 h': 86_400 };
const period_s = signal(600);

export function HistoryGraphs({ kind, name, graphs }: Props) {
  const url = path`/skein/v1/${kind}/${name}/history?seconds=${period_s.value}`;
  const history = useResource(url, () => get<History>(url), { every_ms: 10_000, timer_only: true });
  const picker = (
    <fieldset class="segments" aria-label="Period">
      {Object.entries(periods).map(([label, seconds]) => (
        <button
          key={label}
          type="button"
          aria-pressed={seconds === period_s.value}
          onClick={() => (period_s.value = seconds)}
        >
          {label}
        </button>
      ))}
    </fieldset>
  );
  return (
    <Card title="Usage" actions={picker}>
      <Loaded resource={history}>
        {({ time, series }) =>
          Object.values(series).some((values) => values.some((value) => value !== null)) ? (
            <Grid>
              {graphs.map(({ lines, ...graph }) => (
                <Graph
                  key={graph.title}
                  {...graph}
                  time={time}
                  series={Object.entries(lines).map(([key, label]) => ({ label, values: series[key] ?? [] }))}
                />
              ))}
            </Grid>
          ) : (
            <Empty title="No usage was recorded in this period">
              Usage is recorded every 15 seconds while it runs.
            </Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
