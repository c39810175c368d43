{{/* The notes for a release without gateways: what to add to a KrakenD that only exports. */}}
{{- define "binnacle.exporterNotes" -}}
{{- $kubectl := print "kubectl -n " .Release.Namespace }}
{{- $name := include "binnacle.name" . }}
{{- $credentials := include "binnacle.credentials" . }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $credentials }}
{{- $generated := and (not .Values.credentials.existingSecret) (or (not $existing) (dig "metadata" "annotations" "helm.sh/hook" "" $existing)) }}
To monitor your KrakenD, put a token into its namespace, here "default":
{{ if or $generated (dig "data" "otlp" "" $existing) }}
  token=$({{ $kubectl }} get secret {{ $credentials }} -o jsonpath='{.data.otlp}' | base64 -d)
{{- else }}
  token=$({{ $kubectl }} exec {{ $name }}-manager-0 -- binnacle token create --name krakend --right otlp:write)
{{- end }}
  kubectl -n default create secret generic binnacle-otlp --from-literal=token="$token"

Add this to the container of its Deployment:

  env:
    - name: OTLP_TOKEN
      valueFrom: {secretKeyRef: {name: binnacle-otlp, key: token}}
    - name: OTEL_EXPORTER_OTLP_HEADERS
      value: Authorization=Bearer%20$(OTLP_TOKEN)

From KrakenD 2.12 on, add these to env, so that gateways have the names of their pods:

    - name: POD_NAME
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
    - name: OTEL_RESOURCE_ATTRIBUTES
      value: service.instance.id=$(POD_NAME)

Give the container this pause too, so that a stopping pod exports its last counts:

  lifecycle: {preStop: {sleep: {seconds: 15}}}

Add this key to the top-level extra_config of its krakend.json:

  "telemetry/opentelemetry": {
    "service_name": "my-gateway",
    "deploy_env": "production",
    "metric_reporting_period": 10,
    "exporters": { "otlp": [{ "name": "binnacle", "host": "{{ $name }}-manager.{{ .Release.Namespace }}", "port": 4317 }] }
  }
{{ if get .Values.manager.config "otlp-grpc-tls" }}
That port requires TLS. The manager's certificate must name that host, and KrakenD needs the
file of its authority in OTEL_EXPORTER_OTLP_CERTIFICATE.
{{ end }}
{{- end }}
