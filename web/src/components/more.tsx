// A button that opens a small panel, such as the menu of dangerous actions.

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";

export function More({ label, testid, children }: { label: string; testid: string; children: ComponentChildren }) {
  const details = useRef<HTMLDetailsElement>(null);
  const close = (): void => {
    // An action's question is part of the panel, and would vanish with it.
    if (!details.current?.open || details.current.querySelector("dialog[open]")) return;
    if (details.current.contains(document.activeElement)) details.current.querySelector("summary")?.focus();
    details.current.open = false;
  };
  useEffect(() => {
    const listening = new AbortController();
    const options = { signal: listening.signal, capture: true };
    const leave = (e: Event): void => {
      if (!details.current?.contains(e.target as Node) || (e.type === "click" && (e.target as Element).closest("a"))) close();
    };
    for (const type of ["click", "focusin"]) document.addEventListener(type, leave, options);
    details.current?.addEventListener("close", close, options);
    details.current?.addEventListener("submit", () => details.current?.querySelector("[data-invalid]") ?? close(), options);
    return () => listening.abort();
  }, []);
  return (
    <details class="more" ref={details} onKeyDown={(e) => e.key === "Escape" && close()}>
      <summary class="button" data-testid={testid}>{label}</summary>
      <div class="popup">{children}</div>
    </details>
  );
}
