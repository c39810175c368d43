import { expect, test } from "vitest";
import type { RemoteRead } from "./api";
import { remoteNotice } from "./remote";

const since = "2026-01-01T10:00:00Z";
const write = { items: 1, bytes: 1, max_bytes: 9, behind_since: since };
const notice = (read: RemoteRead, signal = "metrics"): string => remoteNotice([{ signal, read, write }], Date.parse(since));

test("charts mention the engine only when they lack its data", () => {
  expect(remoteNotice(undefined, 0)).toBe("");
  expect(notice({ window: 0, away_since: since }, "traces")).toBe("");
  expect(notice({ window: 7200 })).toBe("");
  expect(notice({ window: 0 })).toMatch(/no data since \d.*gates wait/);
  expect(notice({ window: 0, away_since: since })).toMatch(/not responded since \d.*no history/);
  expect(notice({ window: 7200, away_since: since })).toMatch(/only the last 2/);
});
