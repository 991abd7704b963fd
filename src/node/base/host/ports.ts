/** On this port, every node says who it is, and accepts the releases of other hosts' keepers. */
export const who_port = 1821;
