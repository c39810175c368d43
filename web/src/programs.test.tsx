// The client programs of requests, and the way to them from an incident.

import { expect, test } from "vitest";
import type { Incident, Me, ProgramList } from "./api";
import { iso, node, NOW, overview } from "./fixtures";
import { page, tag } from "./fixtures.render";
import { programsPath } from "./resources";
import { parseRoute } from "./routes";
import { classify } from "./suggest";

const ADMIN: Me = { name: "admin", role: "admin", rights: [] };
const FLEET = overview([node("n-1")], []);

test("a table of programs says what it rests on, and shows no share that is withheld", () => {
  const path = "/requests?show=programs&program=Android&by=program";
  const row = { traced: 30, not_served: 20, slow: 0, last: iso(NOW), served_since: 4 };
  const list: ProgramList = {
    by: "program",
    since: iso(NOW),
    until: iso(NOW),
    traced: 90,
    coverage: "This rests on 90 traced requests.",
    certainty: "about",
    count: 700,
    items: [
      { ...row, name: "Parcel (Android)", share: 0.25, not_served_share: 0 },
      { ...row, name: "<b>Dalvik" },
    ],
  };
  const asked = programsPath(parseRoute(path)) ?? "";
  expect(asked).toMatch(/^\/v1\/requests\/programs\?.*program=Android.*by=program/);
  const html = page(path, FLEET, NOW, ADMIN, { [asked]: list });
  expect(html).toMatch(/rests on 90.*program=Parcel.*about 25.*about 0.*&lt;b.*unknown.*unknown.*end at 2 of 700/);
});

test("an incident leads to the time after its end, for those who may read requests", () => {
  const link = "/requests?group=-&program=Android&show=programs&since=5m";
  const programs = { question: "Is Android well again?", link, command: "" };
  const incident: Incident = {
    id: "7",
    key: "k",
    kind: "failing",
    severity: "critical",
    summary: [],
    groups: [""],
    since: iso(NOW - 900_000),
    card: { state: "ongoing", worst: "critical", programs },
  };
  const href = (me: Me, i: Incident) =>
    tag(page("/incidents/7", FLEET, NOW, me, { "/v1/incidents/7": i }), "check-programs").replaceAll("&amp;", "&");
  expect(href(ADMIN, incident)).toContain(link);
  expect(href(ADMIN, { ...incident, until: iso(NOW - 600_000) })).toContain(
    `show=programs&from=${NOW / 1000 - 600}&to=`,
  );
  expect(href({ name: "vic", role: "viewer", rights: [] }, incident)).toBe("");
});

test("the search box takes a program", () => {
  expect(classify("program: Parcel/5.1 (Android)")).toEqual({ program: "Parcel/5.1 (Android)" });
});
