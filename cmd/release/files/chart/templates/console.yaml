{{- $console := .Values.console }}
{{- $port := ternary "https" "http" .Values.secure }}
{{- if $console.service.enabled }}
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list . "-console") | nindent 2 }}
  annotations: {{ toJson $console.service.annotations }}
spec:
  type: {{ $console.service.type }}
  sessionAffinity: ClientIP # an anonymous session belongs to one node
  selector:
    {{- include "kraftgo.nodeLabels" . | nindent 4 }}
  ports:
    - {name: {{ $port }}, port: 9644, appProtocol: {{ $port }}}
{{- end }}
{{- if $console.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "kraftgo.metadata" (list . "-console") | nindent 2 }}
  annotations: {{ merge (deepCopy $console.ingress.annotations) (dict "nginx.ingress.kubernetes.io/backend-protocol" (upper $port)) | toJson }}
spec:
  {{- with $console.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $console.ingress.tlsSecret }}
  tls:
    - {secretName: {{ quote . }}, hosts: [{{ quote $console.ingress.host }}]}
  {{- end }}
  rules:
    - host: {{ quote $console.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ include "kraftgo.name" . }}-{{ $console.ingress.pod }}, port: {name: {{ $port }}}}
{{- end }}
