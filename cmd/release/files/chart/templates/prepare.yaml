{{- $name := include "kraftgo.name" . }}
{{- define "kraftgo.prepareAnnotations" -}}
helm.sh/hook: pre-install,pre-upgrade,pre-rollback
helm.sh/hook-weight: {{ quote . }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kraftgo.metadata" (list . "-prepare") | nindent 2 }}
  annotations:
    {{- include "kraftgo.prepareAnnotations" 0 | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "kraftgo.metadata" (list . "-prepare") | nindent 2 }}
  annotations:
    {{- include "kraftgo.prepareAnnotations" 0 | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: [{{ $name }}-{{ .Values.replicas }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "kraftgo.metadata" (list . "-prepare") | nindent 2 }}
  annotations:
    {{- include "kraftgo.prepareAnnotations" 1 | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-prepare}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-prepare, namespace: {{ quote .Release.Namespace }}}
---
# The new image checks the new settings and the feature level, and decommissions the brokers of the pods that go. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kraftgo.metadata" (list . "-prepare") | nindent 2 }}
  annotations:
    {{- include "kraftgo.prepareAnnotations" 2 | nindent 4 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "kraftgo.hookPodMetadata" . | nindent 6 }}
      annotations: {{ toJson .Values.hooks.podAnnotations }}
    spec:
      {{- include "kraftgo.pod" . | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}-prepare
      containers:
        - name: prepare
          {{- include "kraftgo.hookContainer" . | nindent 10 }}
            - name: FORMER_PODS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: replicas, optional: true}}
          args:
            - kubernetes
            - prepare
            {{- include "kraftgo.hookArguments" . | nindent 12 }}
            {{- with .Values.hooks.drainThrottle }}
            - --throttle={{ . }}
            {{- end }}
            {{- include "kraftgo.settings" . | trim | nindent 12 }}
          volumeMounts:
            - {name: login, mountPath: /login, readOnly: true}
      volumes:
        {{- include "kraftgo.loginVolume" . | nindent 8 }}
