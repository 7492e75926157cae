{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kraftgo.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kraftgo.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {{ include "kraftgo.nodeLabels" . | fromYaml | toJson }}}
    - from:
        - podSelector: {matchLabels: {{ include "kraftgo.labels" . | fromYaml | toJson }}}
        {{- range $policy.clients }}
        - {{ toJson . }}
        {{- end }}
      ports: [{port: 9092}{{ if .Values.registry.enabled }}, {port: 9681}{{ end }}]
    {{- /* A rule without peers would admit everybody. */}}
    {{- with $policy.admin }}
    - from: {{ toJson . }}
      ports: [{port: 9644}]
    {{- end }}
    {{- if ne .Values.outside.type "none" }}
    - ports: [{port: 9095}]
    {{- end }}
{{- end }}
