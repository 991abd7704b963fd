/** Unix seconds as C's `ctime` writes them, in local time: `Sat Jan  2 03:04:05 2027`. */
export function ctime(seconds: number): string {
  const date = new Date(seconds * 1000);
  const [weekday, month, , year] = date.toDateString().split(' ');
  return `${weekday} ${month} ${String(date.getDate()).padStart(2)} ${date.toTimeString().slice(0, 8)} ${year}`;
}
