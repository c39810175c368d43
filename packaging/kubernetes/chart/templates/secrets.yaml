{{- if .Values.manager.enabled }}
{{- if not .Values.credentials.existingSecret }}
{{- include "binnacle.generatedSecret" (list . (include "binnacle.credentials" .) (list "admin" "admin.rollout" "reader" (include "binnacle.joinKey" .))) }}
{{- end }}
{{- if and (include "binnacle.joinSecret" .) (not .Values.manager.joinSecret.name) }}
{{- include "binnacle.generatedSecret" (list . (include "binnacle.joinSecret" .) (list "secret")) }}
{{- end }}
{{- end }}
