import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

const max_plain_rows = 100;
/** The height of a row of `table.virtual` in content.css. */
const row_px = 44;
/** The range moves in steps of this many rows, and extends at least as far beyond the window. */
const step = 10;

/** Returns the range of rows to render. The whole window scrolls, not the table. */
export function useVisibleRows(body: RefObject<HTMLElement | null>, count: number) {
  const virtual = count > max_plain_rows;
  const [first, setFirst] = useState(0);
  const [height_px, setHeight] = useState(innerHeight);
  useLayoutEffect(() => {
    if (!virtual) return undefined;
    const measure = () => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / row_px;
      setFirst(Math.max(0, (Math.floor(above / step) - 1) * step));
      setHeight(innerHeight);
    };
    const removed = new AbortController();
    addEventListener('scroll', measure, { passive: true, signal: removed.signal });
    addEventListener('resize', measure, removed);
    measure();
    return () => removed.abort();
  }, [virtual, count]);
  if (!virtual) return { virtual, from: 0, to: count, row_px };
  const length = Math.ceil(height_px / row_px) + 3 * step;
  const from = Math.max(0, Math.min(first, count - length));
  return { virtual, from, to: Math.min(count, from + length), row_px };
}
