// One uPlot chart. It knows drawing, cursor and selection; what the lines mean is
// said by charts.tsx.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { logTicks } from "../axis";
import { type KeyMark, moveMark, timeOfMark } from "../chartkeys";
import { clock, dayOf } from "../format";
import type { Step } from "../traffic";

/** A line of a chart. Colors are names of custom properties. */
export interface Line {
  label: string;
  stroke: string;
  /** Draws a bar in each step, down to the line before it. */
  bar?: boolean;
  /** Fills down to zero. */
  fill?: string;
  width?: number;
  dash?: number[];
}

export interface Mark {
  /** Unix seconds. */
  time: number;
  id: number;
  words: string;
  /** A short text beside it, and where it leads if not to its event. */
  label?: string;
  href?: string;
}

/** A point laid over the chart, that leads somewhere. */
export interface Dot {
  /** Unix seconds. */
  time: number;
  value: number;
  href: string;
  failed: boolean;
  label: string;
}

export interface PlotProps {
  testid: string;
  /** What a screen reader says of the chart. */
  label: string;
  lines: readonly Line[];
  /** Time in Unix seconds, then one column for each line. */
  columns: readonly (readonly (number | null)[])[];
  from: number;
  to: number;
  /** The time that each value covers, if it is not a moment. */
  steps?: readonly Step[];
  selected?: { from: number; to: number } | undefined;
  log?: boolean;
  /** The upper end of the axis is at least this. */
  atLeast: number;
  format: (v: number) => string;
  height: number;
  /** Whether times stand below. */
  withTimes?: boolean;
  marks: readonly Mark[];
  /** The starts and ends of incidents, in Unix seconds. */
  periods?: readonly (readonly [number, number])[];
  dots?: readonly Dot[];
  /** The cursor is on the point with this index; undefined when it has left. */
  onHover: (index: number | undefined) => void;
  /** A time was selected, by a drag or a click on a step. It is widened to whole steps. */
  onSelect?: (from: number, to: number) => void;
  onReset?: () => void;
}

/** All charts of the page share cursor and selection under this name. */
const SYNC = "time";

/** Width of the axis of values; equal in all charts, so that their times line up. */
const AXIS = 62;
const TIMES = 26;
/** Room for half a time at the right end. */
const RIGHT = 26;

/** What may lie between two times on the axis, in seconds. */
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400, 172800, 604800, 30 * 86400, 60 * 86400, 120 * 86400, 365 * 86400];

const highest = (dots: readonly Dot[] | undefined): number => (dots ?? []).reduce((m, d) => Math.max(m, d.value), 0);

const color = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

function options(p: PlotProps, width: number, current: () => PlotProps, drawn: (u: uPlot) => void): uPlot.Options {
  const ink = color("ink-3");
  const font = `${color("chart-font")} ${color("font")}`;
  const grid = { stroke: color("grid"), width: 1 };
  const series: uPlot.Series[] = p.lines.map((l) => ({
    label: l.label,
    stroke: color(l.stroke),
    width: l.bar ? 0 : (l.width ?? 1.25),
    points: { show: false },
    ...(l.dash ? { dash: l.dash } : {}),
    ...(l.fill || l.bar ? { fill: color(l.fill ?? l.stroke) } : {}),
    ...(p.steps ? { paths: (u: uPlot, i: number) => stepPaths(u, i, current().steps ?? [], l.bar ?? false) } : {}),
  }));
  const select = (u: uPlot, left: number, right: number): void => {
    const [from, to] = [u.posToVal(left, "x"), u.posToVal(right, "x")];
    const touched = (current().steps ?? [{ from, to }]).filter((s) => s.to > from && s.from <= to);
    if (touched[0]) current().onSelect?.(touched[0].from, (touched.at(-1) ?? touched[0]).to);
  };
  return {
    width,
    height: p.height,
    legend: { show: false },
    padding: [8, RIGHT, p.withTimes ? 0 : 6, 0],
    cursor: {
      sync: { key: SYNC, setSeries: false },
      y: false,
      points: { show: false },
      drag: { x: p.onSelect !== undefined, y: false, setScale: false, dist: 5 },
      bind: { dblclick: () => (() => { current().onReset?.(); return null; }) as uPlot.Cursor.MouseListener },
    },
    scales: {
      x: { time: true, range: () => [current().from, current().to] },
      y: p.log
        ? { distr: 3, log: 10, range: (_u, min, max) => [(min ?? 0.001) / 1.3, Math.max(max ?? 1, highest(current().dots)) * 1.3] }
        : { range: (_u, _min, max) => [0, Math.max(Math.max(max ?? 0, highest(current().dots)) * 1.1, current().atLeast)] },
    },
    axes: [
      {
        show: true, stroke: ink, font, grid, ticks: { show: false },
        size: p.withTimes ? TIMES : 0,
        space: 70,
        incrs: TIME_STEPS,
        values: (_u, splits, _axis, _space, incr) => (p.withTimes ? splits.map((t) => (incr >= 86400 || (incr >= 3600 && clock(t * 1000) === "00:00") ? dayOf(t * 1000) : clock(t * 1000, incr < 60))) : splits.map(() => "")),
      },
      {
        stroke: ink, font, grid, ticks: { show: false }, size: AXIS, gap: 8, space: 22,
        values: (_u, splits) => splits.map((v) => (v === null ? "" : p.format(v))),
        ...(p.log ? { splits: (_u: uPlot, _i: number, min: number, max: number) => logTicks(min, max, Math.max(2, Math.floor(p.height / 32))), filter: (_u: uPlot, s: number[]) => s } : {}),
      },
    ],
    series: [{}, ...series],
    hooks: {
      setCursor: [(u) => current().onHover(u.cursor.idx ?? undefined)],
      setSelect: [
        (u) => {
          const { left, width: w } = u.select;
          if (w < 5) return;
          u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
          select(u, left, left + w);
        },
      ],
      ready: [(u) => u.over.addEventListener("click", (e) => select(u, e.offsetX, e.offsetX))],
      draw: [(u) => drawPartial(u, current().steps), (u) => drawPeriods(u, current().periods, "bad-mark", 0.06), (u) => drawSelection(u, current().selected), (u) => drawMarks(u, current().marks), drawn],
    },
  };
}

/** Draws each value over the whole of its step: as a bar, or as one of a flight of stairs. */
function stepPaths(u: uPlot, index: number, steps: readonly Step[], bar: boolean): uPlot.Series.Paths {
  const path = new Path2D();
  const [x, y] = [(time: number) => u.valToPos(time, "x", true), (value: number) => Math.round(u.valToPos(value, "y", true))];
  const gap = u.bbox.width / steps.length > 5 * devicePixelRatio ? devicePixelRatio : 0;
  steps.forEach((s, i) => {
    const [value, below] = [u.data[index]?.[i], index > 1 ? (u.data[index - 1]?.[i] ?? 0) : 0];
    if (typeof value !== "number") return;
    const [left, right] = [Math.round(x(s.from)), Math.round(x(s.to))];
    if (!bar) {
      path[typeof u.data[index]?.[i - 1] === "number" ? "lineTo" : "moveTo"](left, y(value));
      path.lineTo(right, y(value));
    } else if (value > below) path.rect(Math.min(left, right - gap - 1), y(below), Math.max(1, right - left - gap), Math.min(-1, y(value) - y(below)));
  });
  return bar ? { fill: path } : { stroke: path };
}

/** Hatches the steps that are not complete. */
function drawPartial(u: uPlot, steps: readonly Step[] = []): void {
  const { ctx, bbox: { left, top, width, height } } = u;
  const [area, stripes] = [new Path2D(), new Path2D()];
  for (const s of steps) if (s.partial) area.rect(u.valToPos(s.from, "x", true), top, u.valToPos(s.to, "x", true) - u.valToPos(s.from, "x", true), height);
  for (let x = left - height; x < left + width; x += 6 * devicePixelRatio) {
    stripes.moveTo(x, top + height);
    stripes.lineTo(x + height, top);
  }
  ctx.save();
  ctx.clip(area);
  ctx.setLineDash([]);
  ctx.strokeStyle = color("line");
  ctx.lineWidth = 2 * devicePixelRatio;
  ctx.stroke(stripes);
  ctx.restore();
}

const drawSelection = (u: uPlot, s: PlotProps["selected"]): void => drawPeriods(u, s && [[s.from, s.to]], "accent", 0.16);

/** Shades each period, between lines at its start and its end. */
function drawPeriods(u: uPlot, periods: PlotProps["periods"] = [], shade: string, opacity: number): void {
  const { ctx, bbox: { left, top, width, height } } = u;
  const x = (time: number): number => Math.min(left + width, Math.max(left, u.valToPos(time, "x", true)));
  ctx.save();
  ctx.fillStyle = color(shade);
  for (const [start, end] of periods) {
    ctx.globalAlpha = opacity;
    ctx.fillRect(x(start), top, x(end) - x(start), height);
    ctx.globalAlpha = 1;
    for (const edge of [x(start), x(end)]) if (edge > left && edge < left + width) ctx.fillRect(edge, top, devicePixelRatio, height);
  }
  ctx.restore();
}

/** Draws thin vertical lines where events happened. */
function drawMarks(u: uPlot, marks: readonly Mark[]): void {
  const { ctx, bbox } = u;
  ctx.save();
  ctx.strokeStyle = color("mark");
  ctx.lineWidth = Math.max(1, devicePixelRatio);
  ctx.setLineDash([2 * devicePixelRatio, 3 * devicePixelRatio]);
  ctx.beginPath();
  for (const m of marks) {
    const x = Math.round(u.valToPos(m.time, "x", true)) + 0.5;
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}

/** Lets the keyboard do what a drag does. It returns the attributes of a chart that takes keys. */
function useKeys(plot: { current: uPlot | undefined }, { steps, onSelect, label }: PlotProps) {
  const mark = useRef<KeyMark | undefined>(undefined);
  if (!steps || !onSelect) return {};
  const show = (next: KeyMark | undefined): void => {
    mark.current = next;
    const u = plot.current;
    if (!u) return;
    const time = next && timeOfMark(next, steps);
    const step = next && steps[next.cursor];
    const [left, right] = time ? [u.valToPos(time.from, "x"), u.valToPos(time.to, "x")] : [0, 0];
    u.setSelect({ left, top: 0, width: right - left, height: u.over.clientHeight }, false);
    u.setCursor({ left: step ? u.valToPos((step.from + step.to) / 2, "x") : OUTSIDE, top: 0 });
  };
  const onKeyDown = (e: KeyboardEvent): void => {
    if (e.altKey || e.ctrlKey || e.metaKey) return;
    const time = mark.current && timeOfMark(mark.current, steps);
    const moved = moveMark(mark.current, e.key, e.shiftKey, steps.length);
    if (!moved && !(time && ["Enter", "Escape"].includes(e.key))) return;
    e.preventDefault();
    show(moved);
    if (time && e.key === "Enter") onSelect(time.from, time.to);
  };
  return {
    role: "application",
    "aria-roledescription": "chart",
    "aria-label": `${label}. The arrow keys mark a step, Shift widens the mark, and Enter selects it.`,
    tabIndex: 0,
    onKeyDown,
    onBlur: () => show(undefined),
  } as const;
}

/** A cursor at this position is hidden. */
const OUTSIDE = -10;

export function Plot(props: PlotProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  // Where the dots are is known once the scales are.
  const [placed, place] = useState<readonly (Dot & { x: number; y: number })[]>([]);
  const setPlaces = (u: uPlot): void => {
    const { dots } = latest.current;
    if (!dots) return;
    const { left, top, width, height } = u.over.getBoundingClientRect();
    const outer = u.root.getBoundingClientRect();
    const next = dots.map((d) => ({ ...d, x: left - outer.left + u.valToPos(d.time, "x"), y: top - outer.top + Math.min(height, Math.max(0, u.valToPos(d.value, "y"))) })).filter((d) => d.x >= left - outer.left && d.x <= left - outer.left + width);
    place((old) => (old.length === 0 && next.length === 0 ? old : next));
  };

  // What cannot change in a living chart makes a new one.
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const make = (): void => {
      plot.current?.destroy();
      const p = latest.current;
      plot.current = new uPlot(options(p, Math.max(120, element.clientWidth), () => latest.current, setPlaces), p.columns as uPlot.AlignedData, element);
    };
    make();
    const resize = new ResizeObserver(() => {
      const width = Math.max(120, element.clientWidth);
      if (plot.current && plot.current.width !== width) plot.current.setSize({ width, height: latest.current.height });
    });
    resize.observe(element);
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", make);
    return () => {
      resize.disconnect();
      dark.removeEventListener("change", make);
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [props.log, props.height, props.lines, props.withTimes]);

  useEffect(() => {
    plot.current?.setData(props.columns as uPlot.AlignedData);
  }, [props.columns, props.from, props.to]);

  useEffect(() => {
    plot.current?.redraw(false);
  }, [props.marks, props.periods?.join(), props.selected?.from, props.selected?.to]);

  useEffect(() => {
    if (props.dots) plot.current?.setData(props.columns as uPlot.AlignedData); // the scale covers them, too
  }, [props.dots]);

  const keys = useKeys(plot, props);
  const canvas = <div class="plot" ref={box} data-testid={props.testid} role="img" aria-label={props.label} {...keys} />;
  if (!props.dots) return canvas;
  // Links stand beside the picture, not in it: a picture's parts are not read out.
  return (
    <div class="plotwrap">
      {canvas}
      <nav class="exemplars" aria-label="Slow requests with traces">
        {placed.map((d) => <a key={d.href} href={d.href} tabIndex={-1} class={d.failed ? "exemplar exemplar-failed" : "exemplar"} style={{ left: `${d.x}px`, top: `${d.y}px` }} aria-label={d.label} title={d.label} />)}
      </nav>
    </div>
  );
}

/** The part of a chart's width that is plot, for what is laid over it. */
export const PLOT_INSET = { left: AXIS, right: RIGHT };
