{{- $policy := .Values.networkPolicy }}
{{- range list "manager" "gateway" }}
{{- if and $policy.enabled (get $.Values .).enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "binnacle.name" $ }}-{{ . }}
  {{- include "binnacle.metadata" (list $ .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "binnacle.selector" (list $ .) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 9898}
        - {port: 9898, protocol: UDP}
        {{- if eq . "manager" }}
        - {port: 9899}
        {{- else if $.Values.gateway.bootstrapFromPeers }}
        - {port: 9896}
        {{- end }}
      {{- with $policy.nodesFrom }}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: {{ quote $.Release.Name }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if eq . "manager" }}
    - ports: [{port: 9897}]
      {{- with $policy.apiFrom }}
      from:
        - podSelector:
            matchLabels:
              {{- include "binnacle.selector" (list $ "rollout") | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: 4317}, {port: 4318}]
      from: {{ toJson $policy.otlpFrom }}
    {{- else }}
    - ports: [{port: {{ int $.Values.gateway.config.port }}}]
      from: {{ toJson $policy.trafficFrom }}
    {{- end }}
{{- end }}
{{- end }}
