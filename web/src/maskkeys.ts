// Hides the values of API keys in the text of a configuration, as the manager does in its diffs.

const TOKEN = /"(?:[^"\\\n]|\\.)*"|[{}[\]]/g;

/** Masks the keys of texts that are compared. Equal keys get equal numbers, so a changed key still shows. */
export function maskKeys(texts: readonly string[]): string[] {
  const numbers = new Map<string, number>();
  return texts.map((text) => {
    if (!text.includes("api-keys")) return text;
    let depth = 0; // of the brackets of the block
    let previous = "";
    return text.replace(TOKEN, (token) => {
      const after = previous;
      previous = token;
      if (token === "{" || token === "[") {
        if (depth > 0 || after.replaceAll("\\/", "/") === '"auth/api-keys"') depth++;
      } else if (token === "}" || token === "]") {
        depth = Math.max(depth - 1, 0);
      } else if (depth > 2 && after === '"key"' && !token.startsWith('"${')) {
        if (!numbers.has(token)) numbers.set(token, numbers.size + 1);
        return `"REDACTED ${numbers.get(token)}"`;
      }
      return token;
    });
  });
}
