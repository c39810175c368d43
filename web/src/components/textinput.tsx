// The fields of the forms that set up alerts.

interface FieldProps {
  label: string;
  id: string;
  value: string;
  onChange: (value: string) => void;
}

/** A browser must not remember what is typed here, because much of it is secret. */
export function TextInput({
  label,
  id,
  value,
  onChange,
  hint,
  type,
}: FieldProps & { hint?: string; type?: "password" | "time" }) {
  return (
    <label class="field">
      {label}
      <input
        {...(type ? { type } : {})}
        value={value}
        placeholder={hint}
        autocomplete={type === "password" ? "new-password" : "off"}
        autocapitalize="off"
        spellcheck={false}
        onInput={(e) => onChange(e.currentTarget.value)}
        data-testid={`receiver-${id}`}
      />
    </label>
  );
}

/** options has the labels by their values. */
export function Select({ label, id, value, onChange, options }: FieldProps & { options: Record<string, string> }) {
  return (
    <label class="field">
      {label}
      <select value={value} onChange={(e) => onChange(e.currentTarget.value)} data-testid={`receiver-${id}`}>
        {Object.entries(options).map(([option, shown]) => (
          <option key={option} value={option}>
            {shown}
          </option>
        ))}
      </select>
    </label>
  );
}
