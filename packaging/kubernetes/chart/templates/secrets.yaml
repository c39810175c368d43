{{- /*
Without lookup, a generated Secret would change each time, so none is generated. This
takes a list of the name and the keys.
*/}}
{{- define "binnacle.askForSecret" }}
---
# Create the Secret {{ first . }} first, or pods cannot start. Give each of these keys its own
# value from "openssl rand -hex 32": {{ last . | join ", " }}
{{- end }}

{{- include "binnacle.addDefaults" . }}
{{- $connected := include "binnacle.connected" . }}
{{- if and .Values.manager.enabled (not .Values.credentials.existingSecret) }}
{{- $name := include "binnacle.credentials" . }}
{{- $keys := list "admin" "admin.rollout" "reader" (include "binnacle.joinKey" .) }}
{{- if not .Values.gateway.enabled }}{{ $keys = append $keys "otlp" }}{{ end }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $data := dig "data" dict $existing | deepCopy }}
{{- $missing := false }}
{{- range $keys }}
{{- if not (hasKey $data .) }}{{ $_ := set $data . (randAlphaNum 48 | b64enc) }}{{ $missing = true }}{{ end }}
{{- end }}
{{- if not $connected }}
{{- include "binnacle.askForSecret" (list $name $keys) }}
{{- else if and $missing (or (not $existing) (dig "metadata" "annotations" "helm.sh/hook" "" $existing)) }}
---
# This is a hook, because a rollback would bring revoked secrets of the release back.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" (list . "manager") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}

{{- $name := include "binnacle.joinSecret" . }}
{{- if and .Values.manager.enabled $name (not .Values.manager.joinSecret.name) }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if not $connected }}
{{- include "binnacle.askForSecret" (list $name (list "secret")) }}
{{- else if or (not $existing) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" (list . "manager") | nindent 2 }}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $existing | quote }}
{{- end }}
{{- end }}
