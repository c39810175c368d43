// Where the boxes and the links of a lane lie. Heights are in pixels, and each gap between columns is 100 wide.
// Pure functions.

import type { Tone } from "./health";
import { type Behind, type Box, type Lane, MOST } from "./map";

export const ROW = 25;
/** The width of all requests of the busiest lane, and that of a link without any. */
const WIDEST = 26;
const THINNEST = 1;
/** The gateways of a service are alike, so their links join here before they part for the backends. */
const JOINT = 45;

export interface Link {
  /** The ids of its ends. The joint has none. */
  from?: string;
  to?: string;
  d: string;
  width: number;
  rate?: number;
  tone?: Tone | undefined;
}

export interface Layout {
  height: number;
  /** The middle of each box. */
  middles: Map<string, number>;
  /** What lies behind the backends: those that they call, and those further on. */
  columns: Behind[][];
  /** The links before the backends, and before each of those columns. */
  gaps: Link[][];
}

function curve(x0: number, y0: number, x1: number, y1: number): string {
  const middle = (x0 + x1) / 2;
  return `M${x0} ${y0}C${middle} ${y0} ${middle} ${y1} ${x1} ${y1}`;
}

export const totalRate = (boxes: readonly Box[]): number => boxes.reduce((sum, b) => sum + b.rate, 0);

/** busiest is the rate that gets the whole width. */
export function layOut({ sources, backends, behind }: Lane, busiest: number): Layout {
  const columns = [behind.filter((b) => b.isDirect), behind.filter((b) => !b.isDirect)]
    .map((column) => column.slice(0, Math.max(MOST.behind, column.filter((b) => b.tone).length)))
    .filter((column) => column.length > 0);
  const rows = Math.max(1, ...[sources, backends, ...columns].map((column) => column.length));
  const height = rows * ROW;
  const middles = new Map<string, number>();
  const middleOf = (id: string): number => middles.get(id) ?? height / 2;

  const fan = (boxes: readonly Box[], isSource: boolean): Link[] => {
    const widthOf = (b: Box): number => (busiest > 0 ? (WIDEST * b.rate) / busiest : 0);
    let edge = height / 2 - boxes.reduce((sum, b) => sum + widthOf(b), 0) / 2;
    return boxes.map((b, i) => {
      const [own, joint] = [(i + (rows - boxes.length + 1) / 2) * ROW, edge + widthOf(b) / 2];
      middles.set(b.id, own);
      edge += widthOf(b);
      // In color, the link of a gateway that is down would seem to lead to the backend that fails.
      const link = { width: Math.max(THINNEST, widthOf(b)), rate: b.rate, tone: b.node ? undefined : b.tone };
      if (isSource) return { ...link, from: b.id, d: curve(0, own, JOINT, joint) };
      return { ...link, to: b.id, d: curve(JOINT, joint, 100, own) };
    });
  };
  const gaps = [[...fan(sources, true), ...fan(backends, false)]];

  for (const column of columns) {
    const wanted = (b: Behind): number => Math.min(...[...b.callers.keys()].map(middleOf));
    column.sort((a, b) => wanted(a) - wanted(b));
    let above = -ROW / 2;
    for (const [i, b] of column.entries()) {
      above = Math.min(Math.max(wanted(b), above + ROW), height - (column.length - i - 0.5) * ROW);
      middles.set(b.id, above);
    }
    const linksTo = (b: Behind): Link[] =>
      [...b.callers].flatMap(([from, tone]) => {
        // A call within one column, or back to an earlier one, is told only in words.
        const isForward = gaps.length === 1 ? from.startsWith("backend") : columns[0]?.some((c) => c.id === from);
        return isForward ? { from, to: b.id, tone, width: 1.5, d: curve(0, middleOf(from), 100, middleOf(b.id)) } : [];
      });
    gaps.push(column.flatMap(linksTo));
  }
  return { height, middles, columns, gaps };
}
