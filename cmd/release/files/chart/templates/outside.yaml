{{- $outside := .Values.outside }}
{{- if eq $outside.type "onePort" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list . "-outside") | nindent 2 }}
  annotations: {{ toJson $outside.onePort.annotations }}
spec:
  type: {{ $outside.onePort.serviceType }}
  {{- if ne $outside.onePort.serviceType "ClusterIP" }}
  externalTrafficPolicy: Local # keeps the address of the client
  {{- end }}
  {{- with $outside.onePort.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "kraftgo.nodeLabels" . | nindent 4 }}
  ports:
    - {name: outside, port: {{ $outside.onePort.port }}, targetPort: outside}
{{- else if eq $outside.type "nodePorts" }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list $ (printf "-%d-outside" .)) | nindent 2 }}
spec:
  type: NodePort
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ include "kraftgo.name" $ }}-{{ . }}}
  ports:
    - {name: outside, port: 9095, nodePort: {{ add $outside.nodePorts.first . }}}
  {{- if not $outside.nodePorts.host }}
  externalTrafficPolicy: Local # keeps the address of the client
  {{- end }}
{{- end }}
{{- end }}
