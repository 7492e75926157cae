{{- $name := include "kraftgo.name" . }}
# Clients begin here, at any node that is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "kraftgo.nodeLabels" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    {{- if .Values.registry.enabled }}
    - {name: registry, port: 9681, appProtocol: {{ ternary "https" "http" .Values.secure }}}
    {{- end }}
---
# The name stands for all pods. Nodes find each other by it before they are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kraftgo.nodeLabels" . | nindent 4 }}
  ports:
    - {name: gossip, port: 9094}
{{- range until (int .Values.replicas) }}
---
# The address of one node. Unlike that of its pod, it stays at a restart, so a DNS cache has no old one.
apiVersion: v1
kind: Service
metadata:
  {{- include "kraftgo.metadata" (list $ (printf "-%d" .)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}}
  ports:
    - {name: clients, port: 9092}
    - {name: internal, port: 9093}
    - {name: {{ ternary "https" "http" $.Values.secure }}, port: 9644{{ if $.Values.secure }}, appProtocol: https{{ end }}}
{{- end }}
