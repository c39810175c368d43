import { expect, test } from "vitest";
import type { Me, SetupStep } from "./api";
import { NOW, overview } from "./fixtures";
import { page, tag } from "./fixtures.render";
import { setupPath } from "./resources";

function step(id: string, state: Partial<SetupStep> = {}): SetupStep {
  return { id, done: false, title: `No ${id}`, text: "Set `<b>`.", setting: `--${id}`, ...state };
}

function draw(role: Me["role"], items: SetupStep[]): string {
  return page("/", overview([]), NOW, { name: "ann", role, rights: [] }, { [setupPath]: { items } });
}

test("the overview lists only the steps that are missing", () => {
  const html = draw("operator", [
    step("receiver"),
    step("links", { done: true }),
    step("heartbeat", { dismissed: true }),
  ]);
  expect(tag(html, "setting-receiver")).toContain("--receiver");
  expect(tag(html, "dismiss-receiver")).toContain("Dismiss");
  expect(html).toContain("<code>&lt;b></code>");
  expect(html).not.toMatch(/No links|No heartbeat/);
});

test("a viewer cannot dismiss a step", () => {
  const html = draw("viewer", [step("receiver")]);
  expect(html).toContain("No receiver");
  expect(tag(html, "dismiss-receiver")).toBe("");
});

test("a finished setup leaves no trace", () => {
  expect(tag(draw("admin", [step("links", { done: true })]), "setup-list")).toBe("");
});
