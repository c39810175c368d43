import { expect, test } from "vitest";
import { csvOf } from "./csv";
import { BYTES, changeOf, COUNT, type Figure, figure, LATENCY, latencyOf, range, unknown, write } from "./figure";

const plain = (f: Figure): string => write(f).replaceAll(/\s/g, " ");
const underTen = latencyOf({ p95: 0.00953, p95_range: { max: 0.01 } }, "p95");

test.each([
  [underTen, "under 10 ms"],
  [latencyOf({ p95: 9.25, p95_range: { min: 5, max: 10 } }, "p95"), "5 to 10 s"],
  [latencyOf({ p95: 10.1, p95_range: { min: 10 } }, "p95"), "over 10 s"],
  [latencyOf({ p95: 0.12, p99_range: { min: 10 } }, "p95"), "120 ms"],
  [latencyOf({ p95: 0.986, certainty: "about" }, "p95"), "about 986 ms"],
  [latencyOf(null, "p95"), "–"],
  [range(LATENCY, 0.9, 0.75, 1.5), "750 ms to 1.5 s"],
  [range(COUNT, 1200, 1200, 1230), "1,200 to 1,230"],
  [range(COUNT, 7, 7, 7), "7"],
  [figure(COUNT, 0, "at_least"), "≥ 0"],
  [figure(COUNT, 40, "about"), "about 40"],
  [unknown(COUNT), "unknown"],
])("%j reads %s", (f, want) => expect(plain(f)).toBe(want));

test.each([
  [figure(COUNT, 1620), figure(COUNT, 1500), "+120 (+8 %)"],
  [figure(COUNT, 50), figure(COUNT, 100), "−50 (−50 %)"],
  [figure(COUNT, 120), figure(COUNT, 10), "+110 (×12)"],
  [figure(COUNT, 5), figure(COUNT, 0), "+5"],
  [figure(COUNT, 5), figure(COUNT, 5), "±0"],
  [figure(COUNT, 20, "at_least"), figure(COUNT, 10), "about +10 (+100 %)"],
  [figure(COUNT, 20), unknown(COUNT), "unknown"],
  [figure(LATENCY, 0.986), underTen, "about +976 ms"],
  [underTen, figure(LATENCY, 0.986), "about −976 ms"],
  [underTen, underTen, "–"],
  [figure(LATENCY, 0.986), figure(LATENCY, null), "–"],
])("%j after %j is a change of %s", (now, before, want) => expect(plain(changeOf(now, before))).toBe(want));

test("an export has numbers, an empty cell for what is unknown, and its doubts in further columns", () => {
  const csv = csvOf([
    { name: "Name", cells: ["café", "=1+1", "c"] },
    { name: "p95", cells: [underTen, figure(LATENCY, 0.986), figure(LATENCY, null)] },
    { name: "Failed", cells: [figure(COUNT, 1234), unknown(COUNT), figure(COUNT, 0, "at_least")] },
    { name: "Limit", cells: [figure(BYTES, 2048), figure(LATENCY, 1), figure(BYTES, 0)] },
  ]);
  expect(csv.split("\r\n")).toEqual([
    "\ufeffName,p95 (seconds),Failed,Limit,p95 certainty,p95 min (seconds),p95 max (seconds),Failed certainty,Limit unit",
    "café,0.00953,1234,2048,range,,0.01,exact,bytes",
    "'=1+1,0.986,,1,exact,,,unknown,seconds",
    "c,,0,0,,,,at least,bytes",
    "",
  ]);
});
