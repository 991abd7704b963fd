/** One result of `cluster verify`, in Ganeti's form. */
export type Finding = readonly [
  type: 'ERROR' | 'WARNING',
  code: string,
  object_type: string,
  object_name: string,
  text: string,
];
