{{- /* Helm renders files in reverse order, so these errors come first. */}}
{{- if not (hasKey .Values "credentials") }}
{{- fail "--reuse-values drops this chart's new defaults: upgrade with --reset-then-reuse-values" }}
{{- end }}
{{- if hasPrefix "0.1." .Values.image.tag }}
{{- fail "this chart needs images of 0.2.0 or later: raise or remove image.tag" }}
{{- end }}
