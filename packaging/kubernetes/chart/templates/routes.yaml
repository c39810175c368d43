{{- include "binnacle.addDefaults" . }}
{{- range $component, $port := dict "manager" 9897 "gateway" .Values.gateway.service.port }}
{{- $values := get $.Values $component }}
{{- $name := print (include "binnacle.name" $) "-" $component }}
{{- $metadata := include "binnacle.metadata" (list $ $component) }}
{{- if and $values.enabled $values.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  {{- $metadata | nindent 2 }}
  annotations: {{ $values.ingress.annotations | default dict | toJson }}
spec:
  {{- with $values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $values.ingress.tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range $values.ingress.hosts | default (list "") }}
    - http:
        paths:
          - path: {{ $values.ingress.path | default "/" | quote }}
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {number: {{ $port }}}}
      {{- with . }}
      host: {{ quote . }}
      {{- end }}
    {{- end }}
{{- end }}
{{- if and $values.enabled $values.httpRoute.enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  {{- $metadata | nindent 2 }}
  annotations: {{ $values.httpRoute.annotations | default dict | toJson }}
spec:
  {{- if not $values.httpRoute.parentRefs }}{{ fail (printf "%s.httpRoute.parentRefs must name a Gateway" $component) }}{{ end }}
  parentRefs: {{ toJson $values.httpRoute.parentRefs }}
  {{- with $values.httpRoute.hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    - matches:
        - path: {type: PathPrefix, value: {{ $values.httpRoute.path | default "/" | quote }}}
      backendRefs:
        - {name: {{ $name }}, port: {{ $port }}}
{{- end }}
{{- end }}
