// Copies the address of the view.

import { useState } from "preact/hooks";

/** prepare can complete the address first. */
export function CopyLink({ prepare }: { prepare?: () => void }) {
  const [copied, setCopied] = useState("");
  const copy = async (): Promise<void> => {
    prepare?.();
    // Without HTTPS there is no clipboard.
    const written = navigator.clipboard?.writeText(location.href);
    setCopied((await written?.then(() => "Copied").catch(() => "")) || "Copy the address bar");
  };
  return (
    <button type="button" class="button" onClick={() => void copy()} aria-live="polite" data-testid="copy-link">
      {copied || "Copy link"}
    </button>
  );
}
