import { expect, test } from "vitest";
import type { ReceiverSettings } from "./api";
import { filtersOf } from "./pages/incidents";
import { draftOf, formatOfURL, isStoredAs, settingsOf } from "./receivers";

test.each([
  [" https://hooks.slack.com/services/T/B/x ", "slack"],
  ["https://discord.com/api/webhooks/1/x/slack", "slack"],
  ["https://discord.com/api/v10/webhooks/1/x?thread_id=7", "discord"],
  ["https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=t", "googlechat"],
  ["https://api.telegram.org/bot1:x/sendMessage?chat_id=-1", "telegram"],
  ["https://a.b.environment.api.powerplatform.com:443/powerautomate/x", "teams"],
  ["https://ntfy.sh/topic", "ntfy"],
  ["https://example.com/?next=https://hooks.slack.com/", undefined],
])("the format of %s is %s", (url, format) => {
  expect(formatOfURL(url)).toBe(format);
});

test("saving a form that was not touched changes nothing", () => {
  const stored: ReceiverSettings = {
    name: "ops",
    format: "email",
    to: "ops@example.com",
    from: "",
    server: "smtps://mail.example.com:2465",
    user: "ann",
    severity: "critical",
    services: ["shop", "!billing"],
    environments: ["!staging"],
    weekly: "fri 08:30 Asia/Tokyo",
  };
  expect(settingsOf(draftOf(stored, "UTC"))).toEqual({ ...stored, password: "" });
});

test("the settings lack what was typed for another format", () => {
  const draft = { ...draftOf({}, "UTC"), url: "https://secret", key: "k", weekly: true };
  expect(settingsOf({ ...draft, format: "pagerduty" })).toEqual({
    name: "",
    format: "pagerduty",
    key: "k",
    server: "",
    services: [],
    environments: [],
    weekly: "",
  });
});

test("a name that is typed but not yet added is saved too", () => {
  const draft = draftOf({ environments: ["!staging"] }, "UTC");
  const environments = { ...draft.environments, other: " test " };
  expect(settingsOf({ ...draft, environments }).environments).toEqual(["!staging", "!test"]);
});

test("a draft is recognized in stored settings, which have no secret", () => {
  const draft = { ...draftOf({ services: ["shop"] }, "UTC"), url: "https://secret" };
  expect(isStoredAs(draft, { name: "slack", format: "slack", services: ["shop"] })).toBe(true);
  expect(isStoredAs(draft, { name: "slack", format: "slack" })).toBe(false);
});

test.each([
  [{ environments: "!staging" }, "all environments except staging"],
  [
    { services: "shop,blog,!billing", severity: "critical" },
    "services shop and blog except billing; severity from critical",
  ],
] as const)("the filters %j are told in words", (filters, words) => {
  expect(filtersOf({ name: "ops", host: "", waiting: 0, ...filters })).toBe(words);
});
