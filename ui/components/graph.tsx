/** A graph over time. The canvas is invisible to screen readers, so the legend gives the figures as text. */
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { dark } from '../shell/theme.ts';

export interface GraphProps {
  readonly title: string;
  /** Unix seconds, ascending. */
  readonly time: readonly number[];
  /** At most four. A null value is a gap. */
  readonly series: readonly { readonly label: string; readonly values: readonly (number | null)[] }[];
  format(value: number | null | undefined): string;
  /** The axis reaches at least this value. */
  readonly max?: number | undefined;
}

const height_px = 150;
const clock = new Intl.DateTimeFormat(undefined, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
const token = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name);

function plotOptions(
  { series, format, max }: GraphProps,
  onCursor: (index: number | null) => void,
): uPlot.Options {
  const axis = { stroke: token('--muted'), font: `11px ${token('--font')}`, ticks: { show: false } };
  // Steps of powers of two give round labels for sizes in bytes.
  const in_bytes = format(1024).includes('KiB');
  const steps = in_bytes ? { incrs: Array.from({ length: 50 }, (_, power) => 2 ** power) } : {};
  return {
    width: 300,
    height: height_px,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      y: { range: (_plot, _low, high) => [0, Math.max(max ?? 0, high ?? 0) || (in_bytes ? 1024 : 0.01)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 70,
        grid: { show: false },
        values: (_, at) => at.map((s) => clock.format(s * 1000)),
      },
      {
        ...axis,
        ...steps,
        size: 68,
        space: 28,
        grid: { stroke: token('--border'), width: 1 },
        values: (_, at) => at.map(format),
      },
    ],
    series: [
      {},
      ...series.map((_, at) => {
        const stroke = token(`--series-${at}`);
        return { stroke, fill: `${stroke}1a`, width: 1.5, points: { show: false } };
      }),
    ],
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
  };
}

export function Graph(props: GraphProps) {
  const { title, time, series, format } = props;
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const cursor = useSignal<number | null>(null);
  const data = [time, ...series.map(({ values }) => values)] as unknown as uPlot.AlignedData;
  useEffect(() => {
    const parent = element.current!;
    const created = new uPlot(
      plotOptions(props, (index) => (cursor.value = index)),
      data,
      parent,
    );
    const observer = new ResizeObserver(() =>
      created.setSize({ width: parent.clientWidth, height: height_px }),
    );
    observer.observe(parent);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [dark.value, series.length, props.max]);
  useEffect(() => plot.current?.setData(data), [time]);
  const at = cursor.value;
  return (
    <figure class="graph">
      <figcaption>
        <strong>{title}</strong>
        {at !== null && <span class="muted">{clock.format((time[at] ?? 0) * 1000)}</span>}
      </figcaption>
      <div ref={element} class="graph-plot" aria-hidden="true" />
      <ul class="graph-legend">
        {series.map(({ label, values }, index) => {
          const known = values.filter((value) => value !== null);
          return (
            <li key={label}>
              <span class={`swatch series-${index}`} />
              {label}{' '}
              <strong>
                {format(at === null ? values.slice(-3).findLast((value) => value !== null) : values[at])}
              </strong>
              {known.length > 0 && <span class="muted">peak {format(Math.max(...known))}</span>}
            </li>
          );
        })}
      </ul>
    </figure>
  );
}
