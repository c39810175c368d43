// Asks the manager what a draft would do, while somebody types it.

import { useEffect, useState } from "preact/hooks";
import { send } from "../client";

/** The trial is read when nothing has been typed for so many milliseconds. */
const TYPING_MS = 200;

type Call = Parameters<typeof send>[0];

/** Returns the answer to a call, and never that to an earlier one. It calls again when round changes. */
export function useTrial<T>(call: Call | undefined, round: number): T | Error | undefined {
  const [got, setGot] = useState<{ key: string; answer: T | Error }>();
  const key = JSON.stringify(call ?? null);
  useEffect(() => {
    if (!call) return undefined;
    const changed = new AbortController();
    const take = (answer: T | Error): void => {
      if (!changed.signal.aborted) setGot({ key, answer });
    };
    const timer = setTimeout(() => void send<T>(call, changed.signal).then(take, take), TYPING_MS);
    return () => {
      clearTimeout(timer);
      changed.abort();
    };
  }, [key, round]);
  return got?.key === key ? got.answer : undefined;
}
