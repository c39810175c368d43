// A count of an incident, which leads to its requests by the manager's link.

import { mayReadRequests } from "../access";
import type { HarmCount } from "../api";
import { COUNT, figure, write } from "../figure";
import { type Store, useStore } from "../store";

interface Props {
  store: Store;
  count: HarmCount;
  /** Takes the place of the number. */
  label?: string;
  testid?: string;
}

export function CountLink({ store, count, label, testid }: Props) {
  const me = useStore(store, (s) => s.me);
  const text = write(figure(COUNT, count.requests, count.certainty));
  if (!count.link || !mayReadRequests(me)) return label ? null : <>{text}</>;
  return (
    <a href={count.link} data-count={count.requests} data-testid={testid}>
      {label ?? text}
    </a>
  );
}
