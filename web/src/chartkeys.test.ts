import { expect, test } from "vitest";
import { type KeyMark, moveMark, timeOfMark } from "./chartkeys";

const STEPS = [0, 10, 20, 30, 40].map((from) => ({ from, to: from + 10 }));

/** The time that is marked after some keys. A plus stands for Shift. */
function after(...keys: string[]) {
  let mark: KeyMark | undefined;
  for (const key of keys) mark = moveMark(mark, key.replace("+", ""), key.startsWith("+"), STEPS.length) ?? mark;
  return mark && timeOfMark(mark, STEPS);
}

test("the first key marks the newest step, and further ones move the mark within the chart", () => {
  expect(after("ArrowLeft")).toEqual({ from: 40, to: 50 });
  expect(after("ArrowLeft", "ArrowLeft")).toEqual({ from: 30, to: 40 });
  expect(after("Home", "ArrowLeft")).toEqual({ from: 0, to: 10 });
  expect(after("Home", "PageDown")).toEqual({ from: 40, to: 50 });
});

test("with Shift the mark grows in both directions", () => {
  expect(after("ArrowLeft", "ArrowLeft", "+ArrowLeft", "+ArrowLeft")).toEqual({ from: 10, to: 40 });
  expect(after("Home", "+ArrowRight")).toEqual({ from: 0, to: 20 });
  expect(after("+Home")).toEqual({ from: 0, to: 50 });
});

test("other keys are left to the browser", () => {
  expect(moveMark(undefined, "Tab", false, STEPS.length)).toBeUndefined();
  expect(moveMark(undefined, "Home", false, 0)).toBeUndefined();
});
