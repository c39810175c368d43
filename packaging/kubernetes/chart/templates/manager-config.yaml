{{- /* Takes a list of the manager's reference, a prefix and settings. Nested keys are joined by dashes. */}}
{{- define "binnacle.checkFlags" }}
{{- range $key, $value := last . }}
{{- $flag := print (index $ 1) $key }}
{{- if kindIs "map" $value }}{{ include "binnacle.checkFlags" (list (first $) (print $flag "-") $value) }}
{{- else if not (or (kindIs "invalid" $value) (regexMatch (printf "(?m)^\\| `--%s[ `]" (regexQuoteMeta $flag)) (first $))) }}
{{- fail (printf "manager.config: \"binnacle-manager run\" has no flag --%s" $flag) }}
{{- end }}
{{- end }}
{{- end }}

{{- include "binnacle.addDefaults" . }}
{{- if .Values.manager.enabled }}
{{- $name := print (include "binnacle.name" .) "-manager" }}
{{- $values := .Values.manager }}
{{- $secret := include "binnacle.joinSecret" . }}
{{- $members := list }}
{{- range until (int $values.replicas) }}
{{- $members = append $members (printf "%s-%d.%s-peers.%s.svc.%s:9899" $name . $name $.Release.Namespace $.Values.clusterDomain) }}
{{- end }}
{{- if and (rest $members) (not $secret) }}
{{- fail "a group of managers needs manager.joinSecret.create or manager.joinSecret.name" }}
{{- end }}
{{- if and $values.recover.label (ge (int $values.recover.ordinal) (len $members)) }}
{{- fail "manager.recover.ordinal must be less than manager.replicas" }}
{{- end }}
{{- range list "name" "data-dir" "http-addr" "node-addr" "advertise" "advertise-addr" "join" "join-or-create" "join-secret-file" "members" "credentials-dir" "restore-from" "restore-confirm" "restore-identity-file" "recover-once" }}
{{- if hasKey $values.config . }}{{ fail (printf "remove manager.config.%s: the chart sets it" .) }}{{ end }}
{{- end }}
{{- $flags := .Files.Get "files/binnacle-manager.md" | splitList "## binnacle-manager run" | last | splitList "\n## " | first }}
{{- include "binnacle.checkFlags" (list $flags "" (omit $values.config "telemetry")) }}
{{- include "binnacle.checkFlags" (list $flags "" ($values.config.telemetry | default dict)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" (list . "manager") | nindent 2 }}
data:
  {{- range $i, $address := $members }}
  {{ $name }}-{{ $i }}.yaml: |
    name: {{ $name }}-{{ $i }}
    data-dir: /data/manager
    http-addr: ":9897"
    advertise-addr: {{ $address }}
    credentials-dir: /run/secrets/credentials
    members:
      {{- toYaml $members | nindent 6 }}
    {{- if $secret }}
    join-secret-file: /run/secrets/binnacle/secret
    {{- end }}
    {{- if $values.restore.volume }}
    restore-from: {{ print "/run/restore/" $values.restore.file | quote }}
    restore-identity-file: /run/secrets/restore/identity
    {{- if $values.restore.confirm }}
    restore-confirm: true
    {{- end }}
    {{- end }}
    {{- if and $values.recover.label (eq $i (int $values.recover.ordinal)) }}
    recover-once: {{ quote $values.recover.label }}
    {{- end }}
    {{- with $values.config }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
{{- end }}
