/**
 * Colours small undirected graphs, so that no edge joins two vertices of the same colour. For a rolling
 * reboot, the nodes of one colour can reboot together.
 *
 * It has the three greedy algorithms that Ganeti's reboot planner, hroller, tries. They break ties as hroller
 * does, so that the same input gives the same groups. A fourth algorithm of Skein's own improves an existing
 * colouring: it often needs fewer colours, and never more. All are deterministic, and none changes its input.
 */

/**
 * An undirected graph: each edge is listed at both its ends. Edges may repeat and a vertex may be its own
 * neighbour: neither affects what is a proper colouring, but both count in the degree, which decides the
 * order.
 */
export interface Graph {
  readonly size: number;
  /** The neighbours of v are `neighbours[start[v]]` to `neighbours[start[v + 1] - 1]`. */
  readonly start: Int32Array;
  readonly neighbours: Int32Array;
}

/** The colour of each vertex. Colours are numbered from 0 without gaps. */
export type Colouring = Int32Array;

/** @param edges A flat list of pairs (from, to, from, to, …). Each edge must be listed in both directions. */
export function graphOf(size: number, edges: readonly number[]): Graph {
  const start = new Int32Array(size + 1);
  for (let at = 0; at < edges.length; at += 2) start[edges[at]! + 1]! += 1;
  for (let v = 0; v < size; v++) start[v + 1]! += start[v]!;
  const neighbours = new Int32Array(edges.length / 2);
  const next = start.slice(0, size);
  for (let at = 0; at < edges.length; at += 2) neighbours[next[edges[at]!]!++] = edges[at + 1]!;
  return { size, start, neighbours };
}

export function degree(graph: Graph, vertex: number): number {
  return graph.start[vertex + 1]! - graph.start[vertex]!;
}

export function colourCount(colours: Colouring): number {
  let count = 0;
  for (const colour of colours) if (colour >= count) count = colour + 1;
  return count;
}

/** The vertices of each colour, ascending. */
export function colourClasses(colours: Colouring): readonly (readonly number[])[] {
  const classes: number[][] = Array.from({ length: colourCount(colours) }, () => []);
  colours.forEach((colour, vertex) => {
    classes[colour]!.push(vertex);
  });
  return classes;
}

/** Each vertex, in the order given, gets the first colour that none of its neighbours has. */
export function colourInOrder(graph: Graph, order: readonly number[]): Colouring {
  const colours = new Int32Array(graph.size).fill(-1);
  const taken_by = new Int32Array(graph.size + 1).fill(-1);
  for (const vertex of order) colours[vertex] = firstFree(graph, colours, vertex, taken_by);
  return colours;
}

/** Colours the vertices in descending order of degree. On a tie, the higher vertex number comes first. */
export function colourLargestFirst(graph: Graph): Colouring {
  return colourInOrder(
    graph,
    verticesOf(graph).sort((a, b) => degree(graph, b) - degree(graph, a) || b - a),
  );
}

/**
 * The DSATUR algorithm: it always colours the vertex whose neighbours have the most distinct colours. Ties go
 * to the higher degree, then to the higher vertex number.
 */
export function colourDsatur(graph: Graph): Colouring {
  return colourDynamically(graph, true);
}

/**
 * Always colours the vertex with the most coloured neighbours next. Ties go to the higher degree, then to the
 * higher vertex number.
 */
export function colourDcolor(graph: Graph): Colouring {
  return colourDynamically(graph, false);
}

/**
 * Tries to reduce the number of colours of a proper colouring. Each pass recolours the graph one colour class
 * at a time, in a different order. Vertices of one class are not adjacent, so no pass needs more colours than
 * the previous one, and some need fewer. It stops after `passes` passes, or as soon as a clique proves that
 * fewer colours are impossible.
 */
export function reduceColours(graph: Graph, colours: Colouring, passes: number): Colouring {
  let best = colours;
  let count = colourCount(best);
  const bound = cliqueBound(graph);
  let current = best;
  for (let pass = 0; pass < passes && count > bound; pass++) {
    current = colourInOrder(graph, reordered(colourClasses(current), pass).flat());
    const now = colourCount(current);
    if (now < count) {
      best = current;
      count = now;
    }
  }
  return best;
}

/** The size of a clique, found greedily from each vertex: no proper colouring has fewer colours. */
export function cliqueBound(graph: Graph): number {
  const words = (graph.size + 31) >>> 5;
  const adjacent = new Int32Array(graph.size * words);
  for (let v = 0; v < graph.size; v++) {
    for (let at = graph.start[v]!; at < graph.start[v + 1]!; at++) {
      const other = graph.neighbours[at]!;
      if (other !== v) adjacent[v * words + (other >>> 5)]! |= 1 << (other & 31);
    }
  }
  const by_degree = verticesOf(graph).sort((a, b) => degree(graph, b) - degree(graph, a) || a - b);
  let bound = 0;
  const candidates = new Int32Array(words);
  for (const first of by_degree) {
    if (degree(graph, first) < bound) continue;
    candidates.set(adjacent.subarray(first * words, (first + 1) * words));
    let size = 1;
    for (const v of by_degree) {
      if ((candidates[v >>> 5]! & (1 << (v & 31))) === 0) continue;
      size += 1;
      for (let word = 0; word < words; word++) candidates[word]! &= adjacent[v * words + word]!;
    }
    if (size > bound) bound = size;
  }
  return bound;
}

function verticesOf(graph: Graph): number[] {
  return Array.from({ length: graph.size }, (_, v) => v);
}

/**
 * Returns the lowest colour that no neighbour of the vertex has.
 * @param taken_by A reusable buffer. For each colour, it holds the last vertex that found the colour on a
 * neighbour.
 */
function firstFree(graph: Graph, colours: Int32Array, vertex: number, taken_by: Int32Array): number {
  for (let at = graph.start[vertex]!; at < graph.start[vertex + 1]!; at++) {
    const colour = colours[graph.neighbours[at]!]!;
    if (colour >= 0) taken_by[colour] = vertex;
  }
  let colour = 0;
  while (taken_by[colour] === vertex) colour += 1;
  return colour;
}

function colourDynamically(graph: Graph, by_saturation: boolean): Colouring {
  const { size, start, neighbours } = graph;
  const colours = new Int32Array(size).fill(-1);
  const taken_by = new Int32Array(size + 1).fill(-1);
  /**
   * The priority of each vertex: its number of edges to coloured vertices or, with `by_saturation`, of
   * distinct colours among its neighbours.
   */
  const urgency = new Int32Array(size);
  const seen = by_saturation ? new Uint8Array(size * size) : null;
  for (let round = 0; round < size; round++) {
    let chosen = -1;
    for (let v = 0; v < size; v++) {
      if (colours[v]! >= 0) continue;
      if (chosen >= 0) {
        const by_urgency = urgency[v]! - urgency[chosen]!;
        if (by_urgency < 0 || (by_urgency === 0 && degree(graph, v) < degree(graph, chosen))) continue;
      }
      chosen = v;
    }
    const colour = firstFree(graph, colours, chosen, taken_by);
    colours[chosen] = colour;
    for (let at = start[chosen]!; at < start[chosen + 1]!; at++) {
      const other = neighbours[at]!;
      if (seen !== null) {
        if (seen[other * size + colour] === 1) continue;
        seen[other * size + colour] = 1;
      }
      urgency[other]! += 1;
    }
  }
  return colours;
}

/**
 * Reorders the colour classes for a pass. The passes cycle through reversed, largest first, smallest first
 * and rotated. Each new order lets a few vertices move to other classes, and the rotation keeps the passes
 * from repeating.
 */
export function reordered(
  classes: readonly (readonly number[])[],
  pass: number,
): readonly (readonly number[])[] {
  const reversed = classes.toReversed();
  switch (pass % 4) {
    case 0:
      return reversed;
    case 1:
      return reversed.sort((a, b) => b.length - a.length);
    case 2:
      return reversed.sort((a, b) => a.length - b.length);
    default: {
      const by = pass % classes.length;
      return [...classes.slice(by), ...classes.slice(0, by)];
    }
  }
}
