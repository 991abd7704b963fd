/** One result of `cluster verify`, in Ganeti's form. */
export type Finding = readonly [
  type: 'ERROR' | 'WARNING',
  code: string,
  object_type: string,
  object_name: string,
  text: string,
  /** The index of the finding that explains this one. Absent if none does. */
  cause?: number,
];

/**
 * As in Ganeti, a notice is in the job's log but not in its result: it states a choice of the administrator,
 * not a fault.
 */
export type Notice = readonly [
  type: 'NOTICE',
  code: string,
  object_type: string,
  object_name: string,
  text: string,
];

export const isFinding = (one: Finding | Notice): one is Finding => one[0] !== 'NOTICE';
