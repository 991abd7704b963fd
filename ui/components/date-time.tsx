import { dateTime } from '../format.ts';

/** A date and a time for a table. In a narrow column, the line breaks only between the two. */
export function DateTime({ time }: { readonly time: number }) {
  const [date, clock] = dateTime(time).split(' ');
  return (
    <>
      <span class="nowrap">{date}</span> <span class="nowrap">{clock}</span>
    </>
  );
}
