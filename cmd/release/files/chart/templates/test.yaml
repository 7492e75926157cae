apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kraftgo.name" . }}-test
  namespace: {{ quote .Release.Namespace }}
  {{- include "kraftgo.hookPodMetadata" . | nindent 2 }}
  annotations: {{ merge (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation") .Values.hooks.podAnnotations | toJson }}
spec:
  {{- include "kraftgo.pod" . | nindent 2 }}
  restartPolicy: Never
  automountServiceAccountToken: false
  containers:
    - name: test
      {{- include "kraftgo.hookContainer" . | nindent 6 }}
      args:
        - kubernetes
        - test
        - --wait=3m
        {{- include "kraftgo.hookArguments" . | nindent 8 }}
      volumeMounts:
        - {name: login, mountPath: /login, readOnly: true}
  volumes:
    {{- include "kraftgo.loginVolume" . | nindent 4 }}
