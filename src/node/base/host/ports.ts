/**
 * The port of every node's HTTP status page, which identifies the node. The supervisor processes (keepers) of
 * other hosts also post their releases here: messages which say that their guests may fail over.
 */
export const who_port = 1821;
