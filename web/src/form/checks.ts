// The checks of fields. Each returns what is wrong with a text, or undefined.

import { parseDuration } from "../timetext";

export type Check = (text: string) => string | undefined;

/** Accepts the durations whose seconds pass a test. want describes those. */
export function duration(isValid: (seconds: number) => boolean = () => true, want = ""): Check {
  return (text) => {
    const seconds = parseDuration(text);
    if (seconds === undefined) return "Enter a duration such as 90s, 1.5h or 7d.";
    return isValid(seconds) ? undefined : `Enter ${want}.`;
  };
}

/** Accepts the numbers without a sign that pass a test. want describes those. */
export function number(isValid: (n: number) => boolean, want: string): Check {
  return (text) => (/^\d+(\.\d+)?$/.test(text) && isValid(Number(text)) ? undefined : `Enter ${want}.`);
}

export const webAddress: Check = (text) =>
  /^https?:\/\/\S/i.test(text) ? undefined : "Enter a URL that begins with https:// or http://.";

export const timeZone: Check = (text) => {
  try {
    return void new Intl.DateTimeFormat("en", { timeZone: text });
  } catch {
    return "Enter a time zone such as Europe/Berlin or UTC.";
  }
};
